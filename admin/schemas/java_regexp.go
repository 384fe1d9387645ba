package schemas

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
)

// javaEnd is the translation of $ and \Z. In Java they also match before a final line break, but Go's $ matches only at the very end.
const javaEnd = `(?:\r?\n?$)`

// fromJava rewrites what Java's regular expressions spell differently, and refuses what Go would misunderstand.
func fromJava(text string) (string, error) {
	var out strings.Builder
	inClass := false // between [ and ]
	for text != "" {
		// Each round consumes size bytes, and usually copies them unchanged.
		size := 1
		replacement := "" // if it is set, it is written in place of those bytes
		switch c := text[0]; {
		case inClass && (c == '[' || strings.HasPrefix(text, "&&")): // Java's union and intersection, which Go would take literally
			return "", errors.New("it combines character classes")
		case c == '[' || c == ']':
			inClass = c == '['
		case !inClass && c == '$':
			replacement = javaEnd
		case !inClass && strings.HasPrefix(text, `\Z`):
			replacement = javaEnd
			size = len(`\Z`)
		case c != '\\' || len(text) == 1: // an ordinary character
		case text[1] == 'Q': // \Q...\E quotes literal text in both syntaxes
			_, after, _ := strings.Cut(text, `\E`)
			size = len(text) - len(after)
		default:
			replacement, size = javaEscape(text)
			if replacement != "" && !inClass { // javaEscape returns the content of a character class
				replacement = "[" + replacement + "]"
			}
		}
		if replacement != "" {
			out.WriteString(replacement)
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String(), nil
}

const shortEscapeSize = 2

// javaEscape translates the escape at the start of text. class is what to write between [ and ] to match the same characters in
// Go, or "" if the escape needs no change. size is the length of the escape in text.
func javaEscape(text string) (class string, size int) {
	switch text[1] {
	case 's': // Java's white space includes the vertical tab
		return `\v\s`, shortEscapeSize
	case 'v': // vertical white space
		return `\n-\r\x85\x{2028}\x{2029}`, shortEscapeSize
	case 'h': // horizontal white space
		return `\t\x{180e}\p{Zs}`, shortEscapeSize
	case 'u':
		return unicodeEscape(text)
	case 'p', 'P':
		return namedClassEscape(text)
	}
	return "", shortEscapeSize
}

// unicodeEscape is javaEscape for \uXXXX. Two of these can be a surrogate pair, which is one character.
func unicodeEscape(text string) (class string, size int) {
	const unitSize = len(`\uXXXX`)
	first, ok := codeUnit(text)
	if !ok {
		return "", shortEscapeSize
	}
	if second, ok := codeUnit(text[unitSize:]); ok && utf16.IsSurrogate(first) {
		return fmt.Sprintf(`\x{%x}`, utf16.DecodeRune(first, second)), 2 * unitSize
	}
	return fmt.Sprintf(`\x{%x}`, first), unitSize
}

// namedClassEscape is javaEscape for a named class such as \p{Lower}, or its negation \P{Lower}.
func namedClassEscape(text string) (class string, size int) {
	escape := text[:shortEscapeSize]
	afterBrace, opened := strings.CutPrefix(text[shortEscapeSize:], "{")
	name, _, closed := strings.Cut(afterBrace, "}")
	if !opened || !closed {
		return "", shortEscapeSize
	}
	size = len(escape) + len("{}") + len(name)
	switch name {
	case "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit", "Space":
		if escape == `\P` {
			name = "^" + name
		}
		return "[:" + strings.ToLower(name) + ":]", size // a POSIX class: \p{Lower} becomes [:lower:]
	}
	return escape + "{" + strings.TrimPrefix(name, "Is") + "}", size // \p{IsGreek} becomes \p{Greek}
}

// codeUnit reads \u and four hexadecimal digits.
func codeUnit(text string) (unit rune, ok bool) {
	if len(text) < 6 || !strings.HasPrefix(text, `\u`) {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	return rune(n), err == nil
}
