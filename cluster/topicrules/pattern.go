package topicrules

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
)

// Pattern is a regular expression that must match the whole name of a topic.
type Pattern struct {
	Text string
	expr *regexp.Regexp // nil if Text is empty or has a mistake

	// Each new topic is compared with every rule, and package regexp takes half a microsecond for a name. Most patterns begin or end
	// with plain text, such as orders-.*, and that decides much sooner.
	prefix, suffix string
	anyBetween     bool // only .* stands between prefix and suffix
}

// Matches reports whether a name matches. No name matches an empty pattern.
func (p Pattern) Matches(name string) bool {
	rest, hasPrefix := strings.CutPrefix(name, p.prefix)
	if p.expr == nil || !hasPrefix || !strings.HasSuffix(rest, p.suffix) {
		return false
	}
	return p.anyBetween || p.expr.MatchString(name)
}

// findEnds sets prefix, suffix and anyBetween.
func (p *Pattern) findEnds(tree *syntax.Regexp) {
	parts := []*syntax.Regexp{tree}
	if tree.Op == syntax.OpConcat {
		parts = tree.Sub
	}
	isPlain := func(part *syntax.Regexp) bool { return part.Op == syntax.OpLiteral && part.Flags&syntax.FoldCase == 0 }
	if isPlain(parts[0]) {
		p.prefix = string(parts[0].Rune)
		parts = parts[1:]
	}
	if last := len(parts) - 1; last >= 0 && isPlain(parts[last]) {
		p.suffix = string(parts[last].Rune)
		parts = parts[:last]
	}
	p.anyBetween = len(parts) == 1 && parts[0].Op == syntax.OpStar && parts[0].Sub[0].Op == syntax.OpAnyCharNotNL
}

func parsePattern(text string) (Pattern, error) {
	p := Pattern{Text: text}
	if text == "" {
		return p, errors.New("it is empty; write a regular expression, such as .* for all topics")
	}
	expr, err := namepattern.Compile(text)
	if err != nil {
		return p, fmt.Errorf("%.100q is no usable regular expression: %w; an example is orders|payments-.*", text, err)
	}
	tree, _ := syntax.Parse(text, syntax.Perl)
	if err := checkMeaning(tree); err != nil {
		return p, fmt.Errorf("%.100q is read as a regular expression, so %w", text, err)
	}
	p.expr = expr
	p.findEnds(tree)
	return p, nil
}

// checkMeaning refuses a wildcard such as orders-*, a list such as "a,b", and a-z+, which kafka-configs makes of [a-z]+. These are valid
// expressions, but they do not match the topics that their author means. Those would stay unprotected, and nobody would notice.
func checkMeaning(tree *syntax.Regexp) error {
	hasOneCharacter := len(tree.Sub) == 1 && tree.Sub[0].Op == syntax.OpLiteral && len(tree.Sub[0].Rune) == 1
	if hasOneCharacter && tree.Op == syntax.OpStar {
		return fmt.Errorf("* repeats only the %q before it; write .* for any characters", tree.Sub[0].Rune[0])
	}
	if hasOneCharacter && tree.Op == syntax.OpPlus {
		return fmt.Errorf("+ repeats only the %q before it; if kafka-configs has removed square brackets, use its --add-config-file; "+
			"otherwise write {1,}", tree.Sub[0].Rune[0])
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
