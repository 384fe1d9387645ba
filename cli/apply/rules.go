package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
)

// This file changes the rules for topics. Its requests go to a broker that knows rules, because another would store them unchecked.

// changeRules changes all rules in one request. So no client meets half a rule, or a gap between an old rule and its successor.
func (r *run) changeRules(ctx context.Context) error {
	set, remove := declared.RuleSettings(r.plan.Rules).Split()
	if err := admin.AllBrokers.Alter(ctx, r.Broker(int(r.plan.RuleBroker)), set, remove); err != nil {
		return err
	}
	r.hasNewRules = true
	return nil
}

func (r *run) validateRules(ctx context.Context) error {
	set, remove := declared.RuleSettings(r.plan.Rules).Split()
	return admin.AllBrokers.Validate(ctx, r.Broker(int(r.plan.RuleBroker)), set, remove)
}

// isByOldRule reports whether a validation of a topic has failed for a rule that the run has yet to change. The plan has judged the
// topic by the new rules, and the brokers do so when they have them.
func (r *run) isByOldRule(topic string, err error) bool {
	if r.hasNewRules || len(r.plan.Rules) == 0 {
		return false
	}
	if errors.Is(err, kerr.PolicyViolation) {
		return r.plan.ReplacesRuleOf(topic)
	}
	// The brokers also refuse a new relay topic if they have refused one of its new targets.
	i := slices.IndexFunc(r.plan.NewTopics, func(t declared.NewTopic) bool { return t.Name == topic })
	return errors.Is(err, kerr.InvalidConfig) && i >= 0 && slices.ContainsFunc(r.plan.NewTopics[i].OutputTopics, r.plan.ReplacesRuleOf)
}
