package sizing

import (
	"regexp"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/reference"
)

// code matches the names of settings, Kafka's errors and metrics.
var code = regexp.MustCompile(`\b([a-z]+(\.[a-z]+)+|[A-Za-z]+(_[A-Za-z]+)+)\b`)

// TestReferencePage generates the table of budgets in docs/reference/limits.md.
func TestReferencePage(t *testing.T) {
	asCode := func(name string) string {
		if name == "" {
			return ""
		}
		return "`" + name + "`"
	}
	table := reference.Header("Budget", "Follows", "Small", "Large", "Setting", "When it is full", "Label")
	for _, b := range Budgets {
		table += reference.Row(b.What, b.Follows, b.Unit.Format(b.Value(small)), b.Unit.Format(b.Value(large)),
			asCode(b.Setting), code.ReplaceAllStringFunc(b.WhenFull, asCode), asCode(b.Name))
	}
	reference.CheckPart(t, "limits.md", table)
}
