package jaas

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// syntax has the differences between the two places of a JAAS configuration: the property sasl.jaas.config, which Kafka parses, and
// a JAAS file, which Java parses. Both use Java's StreamTokenizer, with different settings.
type syntax struct {
	marks   string // the characters of words besides letters, digits, dots and minus signs
	quotes  []rune // the quotes that the parser accepts around a value; the tokenizer always knows both kinds
	expands bool   // values can refer to system properties
	lines   bool   // errors give the position as line and column
}

var (
	propertySyntax = syntax{marks: "_$", quotes: []rune{'"', '\''}}
	fileSyntax     = syntax{marks: "_$*", quotes: []rune{'"'}, expands: true, lines: true}
)

// begins reports whether a word can begin with r. Java reads a token that begins with a digit, a dot or a minus sign as a
// number, and not as a word.
func (s *syntax) begins(r rune) bool { return s.continues(r) && !isNumeric(r) }

func (s *syntax) continues(r rune) bool {
	isLetter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || r >= 0xa0 // Java counts all from U+00A0 on as letters
	return isLetter || isNumeric(r) || strings.ContainsRune(s.marks, r)
}

func isNumeric(r rune) bool { return (r >= '0' && r <= '9') || r == '-' || r == '.' }

// token is a word, a text in quotes, another single character, or the end of the input.
type token struct {
	kind rune // one of the two constants below; for a quoted text, its quote; otherwise the character itself
	text string
	at   int // position of the first byte
}

// The kinds of tokens that are not characters.
const (
	end  rune = -1
	word rune = -2
)

// tokenizer splits a text like Java's StreamTokenizer.
type tokenizer struct {
	syntax syntax
	all    string
	at     int // position of the next byte
}

// peek returns the next character, or the constant end.
func (t *tokenizer) peek() (r rune, size int) {
	if t.at == len(t.all) {
		return end, 0
	}
	return utf8.DecodeRuneInString(t.all[t.at:])
}

func (t *tokenizer) read() rune {
	r, size := t.peek()
	t.at += size
	return r
}

func (t *tokenizer) scan() token {
	t.skip()
	start := t.at
	r := t.read()
	switch {
	case r == '"' || r == '\'':
		return token{kind: r, text: t.quoted(r), at: start}
	case r == end || !t.syntax.begins(r):
		return token{kind: r, at: start}
	}
	for {
		r, size := t.peek()
		if r == end || !t.syntax.continues(r) {
			return token{kind: word, text: t.all[start:t.at], at: start}
		}
		t.at += size
	}
}

// skip skips white space and comments. As in StreamTokenizer, even a single slash begins a comment up to the end of the line.
func (t *tokenizer) skip() {
	for {
		r, size := t.peek()
		rest := t.all[t.at:]
		switch {
		case r != end && r <= ' ':
			t.at += size
		case strings.HasPrefix(rest, "/*"):
			_, after, _ := strings.Cut(rest[2:], "*/") // without "*/", the comment reaches to the end
			t.at = len(t.all) - len(after)
		case r == '/':
			if i := strings.IndexAny(rest, "\r\n"); i >= 0 {
				t.at += i
			} else {
				t.at = len(t.all)
			}
		default:
			return
		}
	}
}

var escapes = map[rune]rune{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// quoted returns the text up to the closing quote. As in Java, the end of a line also ends it.
func (t *tokenizer) quoted(quote rune) string {
	var b strings.Builder
	for {
		r, size := t.peek()
		if r == end || r == '\n' || r == '\r' {
			return b.String()
		}
		t.at += size
		if r == quote {
			return b.String()
		}
		if r == '\\' {
			r = t.escaped()
		}
		if r != end {
			b.WriteRune(r)
		}
	}
}

func (t *tokenizer) escaped() rune {
	r := t.read()
	if isOctalDigit(r) {
		return t.octal(r)
	}
	if control, ok := escapes[r]; ok {
		return control
	}
	return r
}

func isOctalDigit(r rune) bool { return r >= '0' && r <= '7' }

// octal reads the rest of an octal number up to 377, whose first digit has been read.
func (t *tokenizer) octal(first rune) rune {
	maxDigits := 2
	if first <= '3' { // otherwise a third digit would exceed 377
		maxDigits = 3
	}
	value := first - '0'
	for digits := 1; digits < maxDigits; digits++ {
		next, size := t.peek()
		if !isOctalDigit(next) {
			break
		}
		value = value*8 + (next - '0')
		t.at += size
	}
	return value
}

func (t *tokenizer) position(at int) string {
	before := t.all[:at]
	if !t.syntax.lines {
		return fmt.Sprintf("character %d", utf8.RuneCountInString(before)+1)
	}
	before = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(before)
	lines := strings.Split(before, "\n")
	line := len(lines)
	column := utf8.RuneCountInString(lines[len(lines)-1]) + 1
	return fmt.Sprintf("line %d, column %d", line, column)
}
