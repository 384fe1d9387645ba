package topicrules

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
)

// Pattern is a regular expression that must match the whole name of a topic.
type Pattern struct {
	Text string
	expr *regexp.Regexp // nil if Text is empty or has a mistake
}

// Matches reports whether a name matches. No name matches an empty pattern.
func (p Pattern) Matches(name string) bool { return p.expr != nil && p.expr.MatchString(name) }

func parsePattern(text string) (Pattern, error) {
	p := Pattern{Text: text}
	if text == "" {
		return p, errors.New("it is empty; write a regular expression, such as .* for all topics")
	}
	expr, err := namepattern.Compile(text)
	if err != nil {
		return p, fmt.Errorf("%.100q is no usable regular expression: %w; an example is orders|payments-.*", text, err)
	}
	tree, _ := syntax.Parse(text, syntax.Perl) // Compile has parsed it too
	if err := checkMeaning(tree); err != nil {
		return p, fmt.Errorf("%.100q is read as a regular expression, so %w", text, err)
	}
	p.expr = expr
	return p, nil
}

// checkMeaning refuses a wildcard such as orders-*, and a list such as "a,b". Both are valid expressions, but they do not match
// the topics that their author means. These would stay unprotected, and nobody would notice.
func checkMeaning(tree *syntax.Regexp) error {
	if tree.Op == syntax.OpStar && tree.Sub[0].Op == syntax.OpLiteral && len(tree.Sub[0].Rune) == 1 {
		return fmt.Errorf("* repeats only the %q before it; write .* for any characters", tree.Sub[0].Rune[0])
	}
	if tree.Op == syntax.OpLiteral {
		for _, c := range tree.Rune {
			if protocol.ValidateTopicName("a"+string(c)) != nil {
				return fmt.Errorf("it asks for a %q, which no topic has in its name; separate several names with |", c)
			}
		}
	}
	for _, sub := range tree.Sub {
		if err := checkMeaning(sub); err != nil {
			return err
		}
	}
	return nil
}
