package console

import (
	"bytes"
	"encoding/json"
	"strings"
)

// isJSON reports whether the bytes are an object or an array. A single number or string is easier to
// read as text.
func isJSON(b []byte) bool {
	start := bytes.TrimLeft(b, " \t\r\n")
	return len(start) > 0 && (start[0] == '{' || start[0] == '[') && json.Valid(b)
}

// indentJSON formats valid JSON with a line for each member. maxBytes limits the result, because deep nesting can make it many
// times as large as the source. json.Indent has no such limit.
func indentJSON(source []byte, maxBytes int) (text string, cut bool) {
	w := jsonIndenter{maxDepth: maxBytes} // a deeper indentation would be cut off anyway
	for len(source) > 0 {
		if w.out.Len() >= maxBytes {
			return w.out.String()[:maxBytes], true
		}
		if w.inString {
			source = w.stepInString(source)
		} else {
			source = w.stepOutsideString(source)
		}
	}
	return w.out.String(), false
}

// jsonIndenter writes indented JSON. Each step consumes a byte or two of the source, and returns the rest.
type jsonIndenter struct {
	out      strings.Builder
	depth    int // the number of open objects and arrays, except for an empty one, which stays on one line
	maxDepth int
	inString bool
}

func (w *jsonIndenter) stepInString(source []byte) (rest []byte) {
	if isEscape := source[0] == '\\' && len(source) > 1; isEscape {
		w.out.Write(source[:2])
		return source[2:]
	}
	w.out.WriteByte(source[0])
	w.inString = source[0] != '"'
	return source[1:]
}

func (w *jsonIndenter) stepOutsideString(source []byte) (rest []byte) {
	c := source[0]
	switch c {
	case ' ', '\t', '\r', '\n': // the source's own white space is dropped
	case '{', '[':
		w.out.WriteByte(c)
		if !opensEmptyJSON(source) {
			w.depth++
			w.newLine()
		}
	case '}', ']':
		lastWritten := w.out.String()[w.out.Len()-1]
		if closesEmpty := lastWritten == '{' || lastWritten == '['; !closesEmpty {
			w.depth--
			w.newLine()
		}
		w.out.WriteByte(c)
	case ',':
		w.out.WriteByte(c)
		w.newLine()
	case ':':
		w.out.WriteString(": ")
	default:
		w.inString = c == '"'
		w.out.WriteByte(c)
	}
	return source[1:]
}

func (w *jsonIndenter) newLine() {
	w.out.WriteByte('\n')
	w.out.WriteString(strings.Repeat("  ", min(w.depth, w.maxDepth)))
}

// opensEmptyJSON reports whether the object or array that begins at source[0] is empty. It looks only a few bytes ahead.
func opensEmptyJSON(source []byte) bool {
	const lookAhead = 64
	next := bytes.TrimLeft(source[1:min(len(source), lookAhead)], " \t\r\n")
	return bytes.HasPrefix(next, []byte("}")) || bytes.HasPrefix(next, []byte("]"))
}
