// Package javaregexp applies the regular expressions of Kafka's settings, which are Java's.
package javaregexp

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Compile compiles a pattern. Go has no look-around and no back-references, so it returns an error
// for patterns with them.
func Compile(pattern string) (*regexp.Regexp, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("the regular expression %q is wrong, or has look-around or a back-reference, which are not supported", pattern)
	}
	return re, nil
}

// CompileWhole is Compile for a pattern that must match a whole text.
func CompileWhole(pattern string) (*regexp.Regexp, error) {
	// Check the pattern by itself first. A wrong one, such as "a)(b", could become valid inside the parentheses below.
	if _, err := Compile(pattern); err != nil {
		return nil, err
	}
	return Compile(`\A(?:` + pattern + `)\z`)
}

// Template is the text that replaces a match. As in Java, $1 stands for a group, and a backslash escapes the next character.
type Template struct {
	parts []part
	// matchAfterChar matches any one character, followed by the regular expression. expandEmptyMatchAt uses it.
	matchAfterChar *regexp.Regexp
}

// part is a piece of a Template: a literal text, followed by the number of a group, or -1 for no group.
type part struct {
	text  string
	group int
}

// ParseTemplate parses a replacement for matches of re.
func ParseTemplate(re *regexp.Regexp, text string) (Template, error) {
	matchAfterChar, err := Compile(`\A(?s:.)(?:` + re.String() + `)`)
	if err != nil {
		return Template{}, err
	}
	t := Template{matchAfterChar: matchAfterChar}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\\' && i+1 < len(text):
			i++
			b.WriteByte(text[i])
		case text[i] == '\\':
			return t, fmt.Errorf("the replacement %q ends in a backslash", text)
		case text[i] != '$':
			b.WriteByte(text[i])
		case i+1 == len(text) || !isDigit(text[i+1]):
			return t, fmt.Errorf("the replacement %q has a $ without the number of a group; write \\$ for the character", text)
		default:
			group, digits := groupNumber(text[i+1:], re.NumSubexp())
			i += digits
			if group > re.NumSubexp() {
				return t, fmt.Errorf("the replacement %q has the group $%d, but the regular expression has %d", text, group, re.NumSubexp())
			}
			t.parts = append(t.parts, part{b.String(), group})
			b.Reset()
		}
	}
	t.parts = append(t.parts, part{b.String(), -1})
	return t, nil
}

// groupNumber reads the number at the beginning of text. It always takes the first digit, and further ones only as long as such a
// group exists: with one group, $12 is the first group followed by "2".
func groupNumber(text string, groups int) (number, digits int) {
	for digits < len(text) && isDigit(text[digits]) {
		longer := number*10 + int(text[digits]-'0')
		if digits > 0 && longer > groups {
			break
		}
		number = longer
		digits++
	}
	return number, digits
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// Replace replaces the first match in text, or every match if all is true. re must be the expression that ParseTemplate got.
func (t Template) Replace(re *regexp.Regexp, text string, all bool) string {
	limit := 1
	if all {
		limit = -1
	}
	var b strings.Builder
	end := 0
	for _, match := range re.FindAllStringSubmatchIndex(text, limit) {
		b.WriteString(text[end:match[0]])
		t.expand(&b, text, match)
		end = match[1]
		if isEmpty := match[0] == end; all && !isEmpty {
			// Java also replaces an empty match right after another match, while Go skips it. In Java, .* thus matches twice.
			t.expandEmptyMatchAt(&b, text, end)
		}
	}
	return b.String() + text[end:]
}

// expandEmptyMatchAt writes the replacement if the regular expression matches the empty text at a position above 0.
//
// Go cannot test for a match at a position, and ^ and \b depend on the previous character. So the tested text begins with that
// character, and matchAfterChar skips it.
func (t Template) expandEmptyMatchAt(b *strings.Builder, text string, position int) {
	_, charSize := utf8.DecodeLastRuneInString(text[:position])
	tested := text[position-charSize:]
	match := t.matchAfterChar.FindStringSubmatchIndex(tested)
	if match != nil && match[1] == charSize {
		match[0] = charSize
		t.expand(b, tested, match)
	}
}

// expand writes the replacement for a match. Group n is text[match[2n]:match[2n+1]]. A group that has not matched has
// negative indexes, and counts as empty.
func (t Template) expand(b *strings.Builder, text string, match []int) {
	for _, p := range t.parts {
		b.WriteString(p.text)
		if p.group >= 0 && match[2*p.group] >= 0 {
			b.WriteString(text[match[2*p.group]:match[2*p.group+1]])
		}
	}
}
