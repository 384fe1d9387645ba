package sizing

import (
	"strings"
	"testing"
)

func TestBudgetsAreDescribed(t *testing.T) {
	names := map[string]bool{}
	for _, b := range Budgets {
		if b.What == "" || b.Follows == "" || b.Value == nil || !strings.HasSuffix(b.WhenFull, ".") {
			t.Errorf("%q (%s) lacks What, Follows, Value, or a sentence in WhenFull", b.Name, b.What)
		}
		if b.Name == "" {
			continue
		}
		if !strings.HasSuffix(b.Advice, ".") {
			t.Errorf("%s has no sentence of advice", b.Name)
		}
		if names[b.Name] {
			t.Errorf("%s is described twice", b.Name)
		}
		names[b.Name] = true
	}
}
