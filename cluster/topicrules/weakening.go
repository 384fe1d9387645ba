package topicrules

import (
	"slices"
	"strings"
)

// This file finds the changes of rules that can end a protection. The brokers accept these, and the commands warn of them.

// Weakened returns the protecting rules of s whose topics may be unprotected under the rules after. It looks only at patterns, so
// the result holds for topics that the caller cannot see. If two patterns are hard to compare, it assumes the worst.
func (s *Set) Weakened(after *Set) (weakened []*Rule) {
	for _, old := range s.Rules {
		takesOver := func(r *Rule) bool { return r.Protect && r.Topics.includes(old.Topics) && old.Except.includes(r.Except) }
		if old.Protect && !slices.ContainsFunc(after.Rules, takesOver) {
			weakened = append(weakened, old)
		}
	}
	return weakened
}

// includes reports whether p certainly matches all names that other matches.
func (p Pattern) includes(other Pattern) bool {
	if other.Text == "" || p.Text == other.Text || p.Text == ".*" {
		return true
	}
	if strings.HasPrefix(p.Text, other.Text+"|") || strings.HasSuffix(p.Text, "|"+other.Text) {
		return true
	}
	if strings.ContainsAny(p.Text+other.Text, "([") { // a | in there may not separate whole names
		return false
	}
	alternatives := strings.Split(p.Text, "|")
	isMissing := func(alternative string) bool { return !slices.Contains(alternatives, alternative) }
	return !slices.ContainsFunc(strings.Split(other.Text, "|"), isMissing)
}
