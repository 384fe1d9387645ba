package console

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
)

// rulesPage lists the rules with which an operator restricts the names and settings of topics, or protects topics from deletion.
type rulesPage struct {
	NamePattern string
	Rules       []*topicrules.Rule // those of the current page
	List        *list              // nil if the rules cannot be read
	Problems    []diagnose.Problem
	Notes       []string
}

func showRules(r *request) error {
	var p rulesPage
	rules, err := r.rules()
	if err != nil {
		p.Notes = []string{whyMissing(r, err, "DESCRIBE_CONFIGS on the cluster")}
		return r.show(page{title: "Rules for topics", content: p.html()})
	}
	p.NamePattern = rules.Names.Text
	p.Rules, p.List = chooseUnsorted(r.URL.Path, r.URL.Query(), rules.Rules, func(rule *topicrules.Rule) string { return rule.Name })
	p.Problems, _ = diagnose.Shorten(diagnose.BrokenRules(rules.Set))
	if !rules.IsEmpty() {
		live, err := r.cluster().liveBrokers(r.Context())
		if err != nil {
			return err
		}
		support := admin.FindRuleSupport(r.Context(), r.client, live)
		p.Problems = slices.Concat(diagnose.UnenforcedRules(support.Ignoring), p.Problems)
		if support.Err != nil {
			p.Notes = []string{"The enforcement of rules by " + diagnose.BrokerNames(support.Unknown) + " is unknown: " + explain(support.Err) + "."}
		}
	}
	return r.show(page{title: "Rules for topics", content: p.html()})
}

// rules returns the rules for topics. After an error there are none.
func (r *request) rules() (admin.Rules, error) {
	return admin.ReadRules(r.Context(), r.client, r.ownBroker())
}

// topicRules is the part of a topic's page about rules. It is empty if the user may not read them.
type topicRules struct {
	Covering  []*topicrules.Rule // the rules that apply to the topic
	Protector *topicrules.Rule   // the rule that protects it from deletion, or nil
}

// topicRules returns the rules of a topic, or a note that says why they are missing.
func (r *request) topicRules(topic string) (t topicRules, notes []string) {
	rules, err := r.rules()
	if err != nil && !admin.IsDenial(err) { // most users of a topic have no rights on the cluster
		notes = []string{"The rules for topics are missing: " + explain(err) + "."}
	}
	t.Covering = rules.Covering(topic)
	t.Protector = rules.Protector(topic)
	return t, notes
}

// boundText returns a text such as "retention.ms: at most 86400000 (1 day)".
func boundText(b *topicrules.Bound) string {
	var hints []string
	for _, limit := range []string{b.Min, b.Max} {
		if h := hint(b.Subject, limit); h != "" {
			hints = append(hints, h)
		}
	}
	if len(hints) == 0 {
		return b.Subject + ": " + b.Allowed()
	}
	return b.Subject + ": " + b.Allowed() + " (" + strings.Join(hints, " to ") + ")"
}
