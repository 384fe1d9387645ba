package topicrules

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// The shortcuts of Matches must agree with the regular expression.
func TestPatternMatchesLikeItsExpression(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	join := func(most int, pieces ...string) string {
		var s strings.Builder
		for range 1 + rnd.IntN(most) {
			s.WriteString(pieces[rnd.IntN(len(pieces))])
		}
		return s.String()
	}
	matched := 0
	for range 2000 {
		p, err := parsePattern(join(4, "a", "ab", `\.`, ".", ".*", ".*?", ".+", "b?", "|", "(?i)", "[aA]", "(a|b)", "^", "$"))
		if err != nil {
			t.Fatal(err)
		}
		for range 30 {
			name := join(4, "a", "A", "b", ".")
			want := p.expr.MatchString(name)
			if p.Matches(name) != want {
				t.Fatalf("%q for %q: got %t", p.Text, name, !want)
			}
			if want {
				matched++
			}
		}
	}
	if matched < 1000 {
		t.Errorf("only %d names match", matched)
	}
}
