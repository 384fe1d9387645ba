package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file says what a user must know about a change of the rules for topics.

// RuleFacts is what the review of such a change needs besides the rules.
type RuleFacts struct {
	RuleSupport
	Topics []string // those that the user may see, sorted
}

// ReadRuleFacts asks for all topics, and asks each broker whether it enforces rules.
func ReadRuleFacts(ctx context.Context, client *kgo.Client) (RuleFacts, error) {
	metadata, err := Metadata(ctx, client)
	if err != nil {
		return RuleFacts{}, err
	}
	f := RuleFacts{RuleSupport: FindRuleSupport(ctx, client, BrokerIDs(metadata))}
	for _, t := range metadata.Topics {
		f.Topics = append(f.Topics, text.OrEmpty(t.Topic))
	}
	slices.Sort(f.Topics)
	return f, nil
}

// EndedProtection returns the rules whose change can end a protection, by name. Each has a clause such as "ends the protection of orders".
func (f RuleFacts) EndedProtection(before, after *topicrules.Set) map[string]string {
	ended := map[string]string{}
	for _, r := range before.Weakened(after) {
		exposed := lists.Filter(f.Topics, func(topic string) bool { return r.Covers(topic) && after.Protector(topic) == nil })
		ended[r.Name] = "may end the protection of topics, but of none that this user sees now"
		if len(exposed) > 0 {
			const most = 5
			ended[r.Name] = "ends the protection of " + text.List(exposed, most)
		}
	}
	return ended
}

// Warnings names the brokers that do not enforce rules, or may not.
func (s RuleSupport) Warnings() []string {
	warnings := diagnose.Sentences(diagnose.UnenforcedRules(s.Ignoring))
	if s.Err != nil {
		warnings = append(warnings, fmt.Sprintf("the enforcement of rules by %s is unknown: %v", diagnose.BrokerNames(s.Unknown), s.Err))
	}
	return warnings
}

func (c ConfigChange) changesRules() bool {
	return c.Resource == AllBrokers && slices.ContainsFunc(c.names(), ruleconfig.IsSetting)
}

// Broker is like [Resource.Broker]. For a change of rules it prefers a broker that enforces them, because others would store a
// mistake. s is the state before the change.
func (c ConfigChange) Broker(ctx context.Context, client *kgo.Client, s ConfigState) (kmsg.Requestor, error) {
	if len(s.Rules.Enforcing) > 0 {
		return client.Broker(int(s.Rules.Enforcing[0])), nil
	}
	return c.Resource.Broker(ctx, client)
}

// CheckRules returns the first mistake in a change of rules that no broker would check. Brokers that do not know rules hide their
// stored values. So it skips a rule that keeps a stored setting, which it cannot read.
func (c ConfigChange) CheckRules(s ConfigState) error {
	if len(s.Rules.Enforcing) > 0 || len(s.Rules.Ignoring) == 0 {
		return nil
	}
	hasHiddenPart := map[string]bool{}
	for name := range s.Values {
		stays := !HasProperty(c.Set, name) && !slices.Contains(c.Remove, name)
		if stays && strings.HasPrefix(name, ruleconfig.Prefix) {
			rule, _ := ruleconfig.Split(name)
			hasHiddenPart[rule] = true
		}
	}
	edited := lists.Filter(c.names(), func(name string) bool {
		rule, _ := ruleconfig.Split(name)
		return !hasHiddenPart[rule]
	})
	if err := topicrules.CheckEdit(nil, c.AppliedTo(nil), edited); err != nil {
		return fmt.Errorf("invalid rule for topics: %w", err)
	}
	return nil
}

// AppliedTo returns the settings after the change. It does not change before.
func (c ConfigChange) AppliedTo(before map[string]string) map[string]string {
	after := map[string]string{}
	maps.Copy(after, before)
	for _, name := range c.Remove {
		delete(after, name)
	}
	for _, p := range c.Set {
		after[p.Name] = p.Value
	}
	return after
}

// ruleRisks returns a warning for each rule whose change can end a protection.
func (c ConfigChange) ruleRisks(s ConfigState) (warnings []string) {
	mayBeEnforced := len(s.Rules.Unknown) > 0
	if s.Err != nil || (hidesRules(s.Values) && mayBeEnforced) {
		return sentence("the present rules cannot be read, so it is not checked whether the change ends a protection")
	}
	before := s.Values.Own(AllBrokers)
	ended := s.Rules.EndedProtection(topicrules.Parse(before), topicrules.Parse(c.AppliedTo(before)))
	for _, rule := range slices.Sorted(maps.Keys(ended)) {
		warnings = append(warnings, fmt.Sprintf("the change of the rule %s %s", rule, ended[rule]))
	}
	return warnings
}
