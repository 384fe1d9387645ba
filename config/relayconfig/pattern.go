package relayconfig

import "strings"

// pattern matches a value, which is a record's routing key or header, as in a topic exchange of AMQP. Dots separate the words of both.
// In the pattern, "*" stands for exactly one word, and "#" for any number of words, or none. So "eu.*.#" matches "eu.de" and
// "eu.de.berlin", but not "eu".
type pattern struct {
	words    []word
	minWords int // a value with fewer words cannot match
}

type word struct {
	kind wordKind
	text string
}

type wordKind uint8

const (
	literal  wordKind = iota
	oneWord           // *
	anyWords          // #
)

// parsePattern parses a pattern. Its literal words may have percent escapes, as in a URL.
func parsePattern(text string) (p pattern, err error) {
	if text == "" {
		return p, nil
	}
	for part := range strings.SplitSeq(text, ".") {
		switch part {
		case "#": // "#.#" means the same as "#", so only one is kept
			if len(p.words) == 0 || p.words[len(p.words)-1].kind != anyWords {
				p.words = append(p.words, word{kind: anyWords})
			}
		case "*":
			p.words = append(p.words, word{kind: oneWord})
			p.minWords++
		default:
			if part, err = unescape(part); err != nil {
				return p, err
			}
			for text := range strings.SplitSeq(part, ".") { // split again, because an escaped dot (%2E) also separates words
				p.words = append(p.words, word{text: text})
				p.minWords++
			}
		}
	}
	return p, nil
}

// matches reports whether the value matches. A value that was too long to be split into words matches only "#".
//
// Each "#" first consumes no word. After a mismatch, the search backtracks to the latest "#", and never to an
// earlier one. So it compares each word of the value with each word of the pattern at most once.
func (p *pattern) matches(v *value) bool {
	if len(p.words) == 1 && p.words[0].kind == anyWords {
		return true
	}
	if v.tooLong || len(v.words) < p.minWords {
		return false
	}
	next := 0       // the next word of the pattern
	afterHash := -1 // the word of the pattern after the latest "#"; -1 before the first "#"
	resume := 0     // the first word of the value that this "#" has not consumed
	for i := 0; i < len(v.words); {
		switch {
		case next < len(p.words) && p.words[next].kind == anyWords:
			next++
			afterHash = next
			resume = i
		case next < len(p.words) && (p.words[next].kind == oneWord || p.words[next].text == string(v.words[i])):
			next++
			i++
		case afterHash >= 0:
			// A mismatch: let the latest "#" consume one more word, and try again.
			resume++
			next = afterHash
			i = resume
		default:
			return false
		}
	}
	// The value is used up. A last "#" can match the empty rest.
	onlyHashLeft := next == len(p.words)-1 && p.words[next].kind == anyWords
	return next == len(p.words) || onlyHashLeft
}
