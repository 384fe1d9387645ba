package console

import (
	"fmt"
	"io"
	"unicode/utf8"
)

// writeVisible writes an HTML page. In the text between tags, it replaces each character that is invisible, or that changes the
// direction of the text, with an escape such as \u202e. Such characters come only from names and records, and could hide or
// reorder what the page says.
//
// Tags stay as they are. Finding them needs no HTML parser: the template engine escapes every < and > in text and
// attributes, so each < begins a tag, and the next > ends it.
func writeVisible(w io.Writer, page []byte) error {
	written := 0 // page[:written] has been written
	inTag := false
	for i := 0; i < len(page); {
		b := page[i]
		size := 1
		isPrintableASCII := ' ' <= b && b < 0x7f
		switch {
		case b == '<':
			inTag = true
		case b == '>':
			inTag = false
		case !inTag && !isPrintableASCII:
			var r rune
			r, size = utf8.DecodeRune(page[i:])
			if hidden(r) {
				if _, err := w.Write(page[written:i]); err != nil {
					return err
				}
				if _, err := fmt.Fprintf(w, `\u%04x`, r); err != nil {
					return err
				}
				written = i + size
			}
		}
		i += size
	}
	_, err := w.Write(page[written:])
	return err
}

// hidden reports whether a character is a control character, or formats the text around it. It returns false for the
// joiners U+200C and U+200D, although they are invisible, because several scripts and emojis need them.
func hidden(r rune) bool {
	switch {
	case r == '\n' || r == '\t' || r == '\r':
		return false
	case r < ' ', r >= 0x7f && r < 0xa0: // control characters
		return true
	case r == 0x061c, r == 0x200b, r == 0x200e, r == 0x200f, r == 0x2060, r == 0xfeff: // direction marks, and characters without width
		return true
	case r >= 0x2028 && r <= 0x202e: // line and paragraph separators, and direction overrides
		return true
	}
	return r >= 0x2066 && r <= 0x2069 // direction isolates
}
