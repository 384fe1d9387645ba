package recordjson

import (
	"bufio"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// String writes UTF-8 as a string of JSON. Like encoding/json, it also escapes U+2028 and U+2029, which JavaScript takes for line ends.
func (w Writer) String(content []byte) {
	// The character special[i] is escaped as a backslash and letters[i].
	const special, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	w.Out.WriteByte('"')
	WriteEscaped(w.Out, content, func(dst []byte, text string) []byte {
		for _, r := range text {
			needsEscape := r < ' ' || r == '"' || r == '\\'
			isLineSeparator := r == '\u2028' || r == '\u2029'
			if !needsEscape && !isLineSeparator && (w.Printable == nil || w.Printable(r)) {
				dst = utf8.AppendRune(dst, r)
			} else if i := strings.IndexRune(special, r); i >= 0 {
				dst = append(dst, '\\', letters[i])
			} else {
				dst = appendUnits(dst, r)
			}
		}
		return dst
	})
	w.Out.WriteByte('"')
}

// Decoded writes JSON that is on one line, and escapes the characters that are not printable. That is safe without parsing,
// because such characters can only occur inside the JSON's strings.
func (w Writer) Decoded(json []byte) {
	if w.Printable == nil {
		w.Out.Write(json)
		return
	}
	WriteEscaped(w.Out, json, func(dst []byte, text string) []byte {
		for _, r := range text {
			if w.Printable(r) {
				dst = utf8.AppendRune(dst, r)
			} else {
				dst = appendUnits(dst, r)
			}
		}
		return dst
	})
}

// appendUnits appends a character as \uXXXX escapes of its UTF-16 code units.
func appendUnits(dst []byte, r rune) []byte {
	const digits = "0123456789abcdef"
	for _, u := range utf16.AppendRune(make([]uint16, 0, 2), r) {
		dst = append(dst, '\\', 'u', digits[u>>12], digits[u>>8&15], digits[u>>4&15], digits[u&15])
	}
	return dst
}

// WriteEscaped writes content, escaped by appendEscaped. It works in pieces to save memory, because escapes can make the
// content six times as long.
func WriteEscaped(out *bufio.Writer, content []byte, appendEscaped func(dst []byte, text string) []byte) {
	const piece = 4 << 10
	for len(content) > 0 {
		n := min(len(content), piece)
		// Extend the piece to the end of its last character. In invalid UTF-8 there may be no such end, so stop after UTFMax bytes.
		for n < len(content) && n < piece+utf8.UTFMax && !utf8.RuneStart(content[n]) {
			n++
		}
		out.Write(appendEscaped(out.AvailableBuffer(), string(content[:n])))
		content = content[n:]
	}
}
