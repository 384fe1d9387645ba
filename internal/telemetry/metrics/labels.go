package metrics

import (
	"strings"
	"unicode/utf8"
)

// Labels has the labels of a series, already formatted. That makes it twice as fast to write many samples
// with the same labels.
type Labels struct {
	text  string
	pairs []string
}

// NewLabels formats labels. They are names and values in turn.
func NewLabels(labels ...string) Labels {
	var buf [128]byte // on the stack
	return Labels{string(appendLabels(buf[:0], labels)), labels}
}

func appendLabels(to []byte, labels []string) []byte {
	if len(labels) == 0 {
		return to
	}
	for i := 0; i+1 < len(labels); i += 2 {
		if i == 0 {
			to = append(to, '{')
		} else {
			to = append(to, ',')
		}
		to = append(to, labels[i]...)
		to = append(to, '=', '"')
		const escapeQuotes = true
		to = appendEscaped(to, labels[i+1], escapeQuotes)
		to = append(to, '"')
	}
	return append(to, '}')
}

// appendEscaped escapes backslashes and line ends, and also quotation marks if quotes is true. It replaces
// bytes that are not UTF-8, because Prometheus would refuse all metrics.
func appendEscaped(to []byte, s string, quotes bool) []byte {
	plain := true
	for i := range len(s) {
		if c := s[i]; c == '\n' || c == '\\' || c == '"' || c >= utf8.RuneSelf {
			plain = false
			break
		}
	}
	if plain {
		return append(to, s...)
	}
	s = toUTF8(s)
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\n':
			to = append(to, '\\', 'n')
		case c == '\\', c == '"' && quotes:
			to = append(to, '\\', c)
		default:
			to = append(to, c)
		}
	}
	return to
}

// toUTF8 makes a text valid UTF-8. It writes each invalid byte as U+FFFD followed by two hexadecimal digits. Different texts
// stay different, so that no two series get the same labels.
func toUTF8(s string) string {
	const replacement = "\uFFFD"
	if !strings.ContainsRune(s, utf8.RuneError) { // also finds invalid bytes
		return s
	}
	var out strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		rest := s[size:]
		// size is 1 for an invalid byte. A real U+FFFD is escaped too if two hexadecimal digits follow, because it would
		// otherwise look like an escaped byte.
		if r == utf8.RuneError && (size == 1 || beginsWithHexPair(rest)) {
			for _, b := range []byte(s[:size]) {
				out.WriteString(replacement)
				out.WriteByte(hexDigits[b>>4])
				out.WriteByte(hexDigits[b&15])
			}
		} else {
			out.WriteString(s[:size])
		}
		s = rest
	}
	return out.String()
}

const hexDigits = "0123456789abcdef"

func beginsWithHexPair(s string) bool { return len(s) >= 2 && strings.Trim(s[:2], hexDigits) == "" }
