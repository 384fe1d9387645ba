package sizing

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/reference"
)

// code matches the names of settings, Kafka's errors and metrics.
var code = regexp.MustCompile(`\b([a-z]+(\.[a-z]+)+|[A-Za-z]+(_[A-Za-z]+)+)\b`)

// TestReferencePage generates the table of budgets in docs/design/budgets.md.
func TestReferencePage(t *testing.T) {
	asCode := func(name string) string {
		if name == "" {
			return ""
		}
		return "`" + name + "`"
	}
	table := reference.Header("Budget", "Follows", "Smallest", "Small", "Large", "Setting", "When it is full", "Label or metric")
	for _, b := range Budgets {
		table += reference.Row(b.What, code.ReplaceAllStringFunc(b.Follows, asCode),
			b.Unit.Format(b.Value(smallest)), b.Unit.Format(b.Value(small)), b.Unit.Format(b.Value(large)),
			asCode(b.Setting), code.ReplaceAllStringFunc(b.WhenFull, asCode), asCode(cmp.Or(b.Name, b.Metric)))
	}
	reference.CheckPart(t, "design/budgets.md", table)
}

func page(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachBudgetHasALabelOrAMetric(t *testing.T) {
	metrics, checks := page(t, "reference/metrics.md"), page(t, "reference/doctor.md")
	for _, b := range Budgets {
		if (b.Name == "") == (b.Metric == "") {
			t.Errorf("%s: it needs either a label or a metric", b.What)
		}
		if b.Metric != "" && !strings.Contains(metrics, "| `"+b.Metric+"` |") {
			t.Errorf("%s: there is no metric %s", b.What, b.Metric)
		}
		if b.Check != "" && !strings.Contains(checks, "| `"+b.Check+"` |") {
			t.Errorf("%s: doctor has no check %s", b.What, b.Check)
		}
	}
}

func TestEachFixedBudgetHasAMetricOrNeedsNone(t *testing.T) {
	metrics := page(t, "reference/metrics.md")
	_, section, _ := strings.Cut(page(t, "design/budgets.md"), "## Fixed budgets")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile(`(?m)^\| (.*?) \|.*\| (.*) \|$`).FindAllStringSubmatch(section, -1)
	for _, row := range rows[2:] {
		what, metric := row[1], row[2]
		if metric != "none" && !strings.Contains(metrics, "\n| "+metric+" |") {
			t.Errorf("%s: %s is no metric", what, metric)
		}
	}
}

// The guide's alerts must ignore what doctor ignores.
func TestAlertsIgnoreHarmlessShortages(t *testing.T) {
	guide := page(t, "guides/monitoring.md")
	ignoredBy := func(metric string) *regexp.Regexp {
		labels := regexp.MustCompile(metric + `\{budget!~"(.*?)"\}`).FindStringSubmatch(guide)
		if labels == nil {
			t.Fatalf("no alert filters %s", metric)
		}
		return regexp.MustCompile("^(" + labels[1] + ")$")
	}
	refusals, waits := ignoredBy("gracchus_budget_full_total"), ignoredBy("gracchus_budget_wait_seconds_total")
	for _, b := range Budgets {
		ignored, harmless := refusals.MatchString(b.Name), b.HarmlessRate > 0 || b.HarmlessFor > 0
		if b.Waits {
			ignored, harmless = waits.MatchString(b.Name), b.HarmlessFor > burstDuration || b.Check != "" // the alert itself waits for a burst
		}
		if ignored != harmless {
			t.Errorf("the alerts ignore %s: %v, want %v", b.Name, ignored, harmless)
		}
	}
}
