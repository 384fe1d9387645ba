package schemas

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// This file reads the patterns of a JSON Schema as Java's regular expressions, and translates them to Go's syntax.
//
// A short pattern can take much time and memory, so all patterns of a schema share a budget. Its unit is one instruction of a
// compiled regular expression. The work of parsing is charged in the same unit, by these estimates.
const (
	costPerPattern      = 10
	patternBytesPerCost = 8   // this many bytes of a pattern's text cost one unit
	costPerUnicodeClass = 100 // the parser copies a table for each \p{...}
	costPerFoldedRange  = 200 // see foldingCost
)

var errPatternSize = errors.New("the patterns of the schema are too large")

type pattern struct {
	text string
	size int // the estimated number of instructions when it is compiled
}

// translatePattern translates a pattern from Java's syntax to Go's. left is the remaining budget. translatePattern subtracts the
// cost of parsing before it parses, and the pattern's size afterwards. It fails when the budget is used up.
func translatePattern(text string, left *int) (*pattern, error) {
	if len(text) > 4<<10 {
		return nil, errors.New("a pattern of the schema has more than 4 KiB")
	}
	*left -= costPerPattern + len(text)/patternBytesPerCost + foldingCost(text)
	if *left < 0 {
		return nil, errPatternSize
	}
	translated, err := fromJava(text)
	var parsed *syntax.Regexp
	if err == nil {
		parsed, err = syntax.Parse(translated, syntax.Perl)
	}
	if err != nil {
		// An accepted pattern pays for its Unicode classes through patternSize, below, which counts their ranges of characters. A
		// refused pattern has no size, but the parser may already have copied the classes. So charge an estimate for each.
		*left -= costPerUnicodeClass * strings.Count(strings.ToLower(text), `\p`)
		return nil, fmt.Errorf("the pattern %.100q is not supported: %w", text, err)
	}
	p := &pattern{translated, patternSize(parsed)}
	*left -= p.size
	if *left < 0 {
		return nil, errPatternSize
	}
	return p, nil
}

// foldingCost estimates the extra cost of parsing a pattern that ignores case, and is 0 for other patterns. To find the other
// case of each letter, the parser visits every character of a range such as [a-\uFFFF]. A range can only be wide if it ends with
// a non-ASCII character, written literally or as an escape. The estimate therefore counts such characters in the whole pattern.
func foldingCost(text string) int {
	for _, group := range strings.Split(text, "(?")[1:] {
		ignoresCase := strings.HasPrefix(strings.TrimLeft(group, "msU"), "i") // the flag i may follow other flags, as in (?si)
		if ignoresCase {
			escapes := strings.Count(text, `\x{`) + strings.Count(text, `\u`)
			nonASCII := len(text) - utf8.RuneCountInString(text) // 1 to 3 for each non-ASCII character
			return costPerFoldedRange * (escapes + nonASCII)
		}
	}
	return 0
}

// patternSize estimates the number of instructions of a parsed pattern. A repetition such as x{2,50} is compiled to 50 copies of x.
func patternSize(re *syntax.Regexp) int {
	n := 1 + len(re.Rune) // Rune has the characters of a literal, or the ranges of a class
	for _, sub := range re.Sub {
		n += patternSize(sub)
	}
	return n * max(re.Min, re.Max, 1)
}
