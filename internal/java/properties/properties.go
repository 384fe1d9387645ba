// Package properties reads Java's properties files. It returns the same keys and values as
// java.util.Properties, and knows more encodings.
//
// Without a byte order mark, a file is ISO 8859-1, for Java and for [Parse]. With one, it is UTF-8
// or UTF-16. Java would read the mark as a part of the first key.
package properties

import (
	"fmt"
	"slices"
	"unicode/utf16"
)

// Parse reads a file in the encoding of its byte order mark. Without one it reads ISO 8859-1, like
// Java's Properties.load(InputStream).
func Parse(data []byte) (map[string]string, error) { return parse(data, latin1) }

// ParseUTF8 is like Parse, but reads files without a byte order mark as UTF-8.
func ParseUTF8(data []byte) (map[string]string, error) { return parse(data, utf8Text) }

// parse assumes the encoding unmarked if the file has no byte order mark.
func parse(data []byte, unmarked encoding) (map[string]string, error) {
	text, err := decode(data, unmarked)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	r := reader{rest: text}
	for {
		line, ok := r.logicalLine()
		if !ok {
			return found, nil
		}
		key, value := cut(line)
		k, err := unescape(key)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", r.first, err)
		}
		v, err := unescape(value)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", r.first, err)
		}
		found[k] = v
	}
}

// reader splits a text into logical lines. A logical line has one property, and may span several
// lines of the file (natural lines). The text consists of UTF-16 units, as in Java, because two
// escapes such as \uD83D\uDE00 can make one character.
type reader struct {
	rest  []uint16
	line  int // number of the last line that was read, from 1
	first int // number of the line where the logical line begins
}

// logicalLine returns the next line that is neither blank nor a comment. A line that ends with an
// odd number of backslashes continues on the next one. ok is false at the end of the text.
func (r *reader) logicalLine() (logical []uint16, ok bool) {
	for len(r.rest) > 0 {
		line := trimLeft(r.naturalLine())
		if len(logical) == 0 {
			if len(line) == 0 || line[0] == '#' || line[0] == '!' {
				continue
			}
			r.first = r.line
		}
		if !endsWithEscape(line) {
			return append(logical, line...), true
		}
		logical = append(logical, line[:len(line)-1]...)
	}
	return logical, len(logical) > 0
}

// naturalLine returns the text up to the next line end: LF, CR or CR LF.
func (r *reader) naturalLine() []uint16 {
	r.line++
	end := slices.IndexFunc(r.rest, func(u uint16) bool { return u == '\n' || u == '\r' })
	if end < 0 {
		line := r.rest
		r.rest = nil
		return line
	}
	line, after := r.rest[:end], r.rest[end+1:]
	if r.rest[end] == '\r' && len(after) > 0 && after[0] == '\n' {
		after = after[1:]
	}
	r.rest = after
	return line
}

func endsWithEscape(line []uint16) bool {
	backslashes := 0
	for backslashes < len(line) && line[len(line)-1-backslashes] == '\\' {
		backslashes++
	}
	return backslashes%2 == 1
}

// cut splits a logical line at its separator: white space, one '=' or ':', or both.
func cut(line []uint16) (key, value []uint16) {
	end := 0
	for end < len(line) && !isSpace(line[end]) && !isSeparator(line[end]) {
		if line[end] == '\\' {
			end++ // an escaped character belongs to the key
		}
		end++
	}
	end = min(end, len(line))
	value = trimLeft(line[end:])
	if len(value) > 0 && isSeparator(value[0]) {
		value = trimLeft(value[1:])
	}
	return line[:end], value
}

func isSpace(u uint16) bool     { return u == ' ' || u == '\t' || u == '\f' }
func isSeparator(u uint16) bool { return u == '=' || u == ':' }

func trimLeft(line []uint16) []uint16 {
	for len(line) > 0 && isSpace(line[0]) {
		line = line[1:]
	}
	return line
}

var escapes = map[uint16]uint16{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}

// unescape replaces \t, \n, \r, \f and \uXXXX with their characters. It removes a backslash before
// any other character.
func unescape(text []uint16) (string, error) {
	plain := make([]uint16, 0, len(text))
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			plain = append(plain, text[i])
			continue
		}
		i++
		if text[i] == 'u' {
			unit, ok := hexadecimal(text[i+1:])
			if !ok {
				return "", fmt.Errorf(`a \u is not followed by four hexadecimal digits; write \\ for a backslash`)
			}
			plain = append(plain, unit)
			i += 4
		} else if control, ok := escapes[text[i]]; ok {
			plain = append(plain, control)
		} else {
			plain = append(plain, text[i])
		}
	}
	return string(utf16.Decode(plain)), nil
}

// hexadecimal parses the four hexadecimal digits at the beginning of text.
func hexadecimal(text []uint16) (unit uint16, ok bool) {
	if len(text) < 4 {
		return 0, false
	}
	for _, u := range text[:4] {
		switch {
		case u >= '0' && u <= '9':
			unit = unit<<4 | (u - '0')
		case u >= 'a' && u <= 'f':
			unit = unit<<4 | (u - 'a' + 10)
		case u >= 'A' && u <= 'F':
			unit = unit<<4 | (u - 'A' + 10)
		default:
			return 0, false
		}
	}
	return unit, true
}
