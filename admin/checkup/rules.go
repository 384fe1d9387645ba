package checkup

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkRules looks at the rules for topics, which limit the settings of topics or protect topics from deletion. It also checks that the
// brokers enforce them, and that no topic breaks them. It says nothing about a cluster without rules.
func (e *examination) checkRules(ctx context.Context) (o outcome) {
	asking, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	rules, err := admin.ReadRules(asking, e.Client, e.Client.Broker(int(e.reached[0])))
	o.skip("rules for topics", err)
	if rules.IsEmpty() && !errors.Is(err, admin.ErrRulesHidden) {
		return o
	}
	o.add(diagnose.BrokenRules(rules.Set))

	support := admin.FindRuleSupport(ctx, e.Client, e.reached)
	o.add(diagnose.UnenforcedRules(support.Ignoring))
	o.skip("the enforcement of rules by "+diagnose.BrokerNames(support.Unknown), support.Err)
	if unreached := e.unreached(); len(unreached) > 0 {
		o.skip("the enforcement of rules by "+diagnose.BrokerNames(unreached), errUnreached)
	}

	q := e.topicQuery()
	if len(support.Enforcing) > 0 { // other brokers hide the topic settings that exempt a topic from the rules
		q.SettingsFrom = e.Client.Broker(int(support.Enforcing[0]))
	}
	violations, err := admin.RuleViolations(ctx, q, rules.Set)
	o.add(diagnose.RuleViolations(violations))
	o.skip("some topics that may break a rule", err)

	if len(o.problems) == 0 && len(o.unknownFacts) == 0 {
		o.say("All running brokers enforce the rules for topics, and no topic breaks a bound.")
	}
	// A rule that protects no topic is no problem, because its topics may be created later. Mention it, because its pattern may be
	// misspelt.
	if idle := protectNothing(rules.Set, e.Metadata); len(idle) > 0 {
		const most = 5
		o.say("%s no topic yet that this user may see: %s.", text.CountAs(len(idle), "rule protects", "rules protect"), text.List(idle, most))
	}
	return o
}

// protectNothing returns the protecting rules that cover no topic.
func protectNothing(rules *topicrules.Set, metadata *kmsg.MetadataResponse) (names []string) {
	for _, r := range rules.Rules {
		isCovered := func(t kmsg.MetadataResponseTopic) bool { return r.Covers(text.OrEmpty(t.Topic)) }
		if r.Protect && !slices.ContainsFunc(metadata.Topics, isCovered) {
			names = append(names, r.Name)
		}
	}
	return names
}
