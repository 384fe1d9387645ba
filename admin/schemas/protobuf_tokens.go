package schemas

import (
	"iter"
	"strings"
)

// protoTokens yields the position and the text of each word, string and punctuation mark of a .proto text. It skips white space
// and comments. Dots belong to words.
func protoTokens(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		rest := text
		for rest != "" {
			switch {
			case rest[0] <= ' ':
				rest = rest[1:]
			case strings.HasPrefix(rest, "//"):
				_, rest, _ = strings.Cut(rest, "\n")
			case strings.HasPrefix(rest, "/*"):
				_, rest, _ = strings.Cut(rest[2:], "*/")
			default:
				token := firstProtoToken(rest)
				if !yield(len(text)-len(rest), token) {
					return
				}
				rest = rest[len(token):]
			}
		}
	}
}

// firstProtoToken returns the string, word or punctuation mark with which text begins.
func firstProtoToken(text string) string {
	first := text[0]
	switch {
	case first == '"' || first == '\'':
		for i := 1; i < len(text); i++ {
			switch text[i] {
			case '\\':
				i++
			case first:
				return text[:i+1]
			}
		}
		return text // the closing quote is missing
	case isWordByte(first):
		end := 1
		for end < len(text) && isWordByte(text[end]) {
			end++
		}
		return text[:end]
	default:
		return text[:1]
	}
}

func isWordByte(c byte) bool {
	isDigit := '0' <= c && c <= '9'
	isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	return isDigit || isLetter || c == '_' || c == '.'
}
