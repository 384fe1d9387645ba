package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// The responses to DeleteRecords and Metadata have no text. This file finds the rule behind their POLICY_VIOLATION.

// CheckRules returns an error if the brokers will refuse a planned trim because a rule protects the topic. The result is only good for
// messages: the user may lack the right to read the rules, and a broker may still show a rule that is gone.
func (t *Trim) CheckRules(ctx context.Context) error {
	return RulesForWarnings(ctx, t.client).CheckTrim(t.settings.RuleTopic(t.Topic))
}

// policyReason says why the brokers have refused the trim with POLICY_VIOLATION.
func (t *Trim) policyReason(ctx context.Context) string {
	if err := t.CheckRules(ctx); err != nil {
		return err.Error()
	}
	return "a policy of the brokers forbids it: a rule may protect the topic, which the leader's log then names, " +
		"or the topic is compacted, a relay topic or a mirror's copy"
}

// RefusedCreation returns the error for a topic whose automatic creation the brokers have refused with POLICY_VIOLATION. It validates
// the same creation, because that response has the reason.
func RefusedCreation(ctx context.Context, client *kgo.Client, topic string) error {
	const byDefault = -1
	reason := "a rule of the brokers forbids its creation; their log names the rule"
	validated, _ := kadm.NewClient(client).ValidateCreateTopics(ctx, byDefault, byDefault, nil, topic)
	if v := validated[topic]; errors.Is(v.Err, kerr.PolicyViolation) && v.ErrMessage != "" {
		reason = v.ErrMessage
	}
	return explain.For(kerr.PolicyViolation, reason, "there is no topic %s, and the brokers do not create it", topic)
}
