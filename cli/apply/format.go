package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// format returns the changes that gracchus apply would make to the cluster, as text.
// A line begins with + for an addition, ~ for a change, and - for a removal.
func format(plan *declared.Plan) string {
	var d diff
	for _, c := range plan.Rules {
		d.rule(c)
	}
	for _, t := range plan.NewTopics {
		d.line("+ %s %s", topicKind(t.Relay), t.Name)
		if t.Partitions > 0 {
			d.line("    + partitions: %d", t.Partitions)
		}
		if t.Replicas > 0 {
			d.line("    + replicationFactor: %d", t.Replicas)
		}
		if t.LeadersOf != "" { // its partitions get the same leaders as those of that topic
			d.line("    + the leaders of topic %s", t.LeadersOf)
		}
		d.settings(t.Settings)
	}
	for _, t := range plan.Topics {
		d.line("~ %s %s", topicKind(t.Relay), t.Name)
		if t.Grows() {
			d.line("    ~ partitions: %d → %d", t.PartitionsBefore, t.Partitions)
		}
		d.settings(t.Settings)
	}
	for _, q := range plan.Queues {
		if q.New {
			d.line("+ queue %s", q.Name)
		} else {
			d.line("~ queue %s", q.Name)
		}
		if len(q.AddTopics) > 0 {
			d.line("    + topics: %s", strings.Join(q.AddTopics, ", "))
		}
		d.settings(q.Settings)
	}
	for _, g := range plan.Streams {
		d.line("~ streams group %s", g.Name)
		d.settings(g.Settings)
	}
	for _, a := range plan.AddACLs {
		d.line("+ ACL %s", a.Describe())
	}
	for _, a := range plan.RemoveACLs {
		d.line("- ACL %s", a.Describe())
	}
	for _, q := range plan.Quotas {
		d.line("~ quotas of %s", q.Entity)
		d.settings(q.Settings)
	}
	return d.String()
}

func topicKind(isRelay bool) string {
	if isRelay {
		return "relay topic"
	}
	return "topic"
}

// diff collects lines. It escapes control characters, so that a name can neither add a line nor control a terminal.
type diff struct{ strings.Builder }

func (d *diff) line(format string, args ...any) {
	d.WriteString(output.Printable(fmt.Sprintf(format, args...)) + "\n")
}

// rule adds the change of a rule for topics, or of the name pattern.
func (d *diff) rule(c declared.RuleChange) {
	sign := "~"
	if c.New {
		sign = "+"
	} else if c.Removed {
		sign = "-"
	}
	settings := slices.Clone(c.Settings)
	if c.IsNamePattern() {
		d.line("%s the rule for the names of new topics", sign)
		settings[0].Name = declared.NamePatternKey
		d.settings(settings)
		return
	}
	var remark string
	if c.Unprotects != "" {
		remark = "  UNPROTECTS: " + c.Unprotects
	}
	d.line("%s rule %s%s", sign, c.Name, remark)
	for i, s := range settings {
		_, settings[i].Name = ruleconfig.Split(s.Name)
	}
	d.settings(settings)
}

// settings adds a line for each changed setting. Before is nil for one that is added, and After for one that is removed.
func (d *diff) settings(settings declared.Settings) {
	show := func(value *string) string { return cmp.Or(*value, `""`) }
	for _, s := range settings {
		var remarks string
		if s.Default != "" && (s.Before == nil || s.After == nil) { // the default applies before or after the change
			remarks = " (default: " + s.Default + ")"
		}
		if s.Loss != "" {
			remarks += "  DATA LOSS: " + s.Loss
		}
		if s.Doubt != "" { // says why it is unknown whether the change deletes records
			remarks += "  NOT CHECKED: " + s.Doubt
		}
		switch {
		case s.Before == nil:
			d.line("    + %s: %s%s", s.Name, show(s.After), remarks)
		case s.After == nil:
			d.line("    - %s: %s%s", s.Name, show(s.Before), remarks)
		default:
			d.line("    ~ %s: %s → %s%s", s.Name, show(s.Before), show(s.After), remarks)
		}
	}
}
