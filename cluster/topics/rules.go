package topics

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file enforces the rules for topics on the changes of single topics.

// ruleCheck has the rules for all topics of one request. It reads them at their first use. It is safe for concurrent use.
type ruleCheck struct {
	rules    func() (*topicrules.Set, error)
	defaults func() map[string]string
}

func (m *Manager) newRuleCheck(ctx context.Context) *ruleCheck {
	return &ruleCheck{
		rules:    sync.OnceValues(func() (*topicrules.Set, error) { return m.rules.Current(ctx) }),
		defaults: sync.OnceValue(func() map[string]string { return dynconfig.TopicDefaults(m.settings) }),
	}
}

func (c *ruleCheck) checkNew(req CreateRequest, assignment [][]int32, overrides map[string]string) error {
	isCopy := !req.SourceID.IsZero()
	if req.ByBroker || isCopy || protocol.IsOwnTopic(req.Name) {
		return nil
	}
	rules, err := c.rules()
	if err != nil || rules.IsEmpty() {
		return err
	}
	return rules.CheckNew(topicrules.Topic{
		Name: req.Name, Partitions: len(assignment), Replicas: len(assignment[0]), Overrides: overrides, Defaults: c.defaults(),
	})
}

func (c *ruleCheck) checkGrowth(req CreatePartitionsRequest, overrides map[string]string) error {
	if req.ForMirror {
		return nil
	}
	rules, err := c.rules()
	if err != nil {
		return err
	}
	from := topicrules.Topic{Name: req.Name, Overrides: overrides}
	to := from
	to.Partitions = int(req.Count)
	return rules.CheckBounds(topicrules.Change{From: from, To: to})
}

func (c *ruleCheck) checkDeletion(topic string) error {
	rules, err := c.rules()
	if err != nil {
		return err
	}
	return rules.CheckDeletion(topic)
}

func (c overridesChange) withDefaults(defaults map[string]string) topicrules.Change {
	return topicrules.Change{
		From: topicrules.Topic{Name: c.topic, Overrides: c.before, Defaults: defaults},
		To:   topicrules.Topic{Name: c.topic, Overrides: c.after, Defaults: defaults},
	}
}

// checkSettingsByRules judges a change of a topic's overrides. stored is the topic's znode.
//
// A mirror must keep a copy like its source, so it obeys no bounds. It obeys a protection only if the copy has a retention of its own.
// Such a copy is meant to outlast the source's records, and must not follow the source into compaction.
func (m *Manager) checkSettingsByRules(ctx context.Context, stored zkmeta.TopicEntry, c overridesChange, forMirror bool) error {
	if forMirror && !mirrorconfig.TopicOf(c.before).AppliesRetention(m.settings.Broker().Mirrors) {
		return nil
	}
	rules, err := m.rules.Current(ctx)
	if err != nil || rules.IsEmpty() {
		return err
	}
	if !forMirror {
		if err := rules.CheckBounds(c.withDefaults(dynconfig.TopicDefaults(m.settings))); err != nil {
			return err
		}
	}
	protector := rules.Protector(c.topic)
	var unknown map[string]string
	if protector == nil || c.withDefaults(unknown).Loss() == "" { // unknown defaults are the worst case, so no broker needs to be asked
		return nil
	}
	brokers, err := m.layers.read(ctx, replicasOf(stored))
	if err != nil {
		return err
	}
	for _, b := range brokers {
		if loss := c.withDefaults(b.defaults()).Loss(); loss != "" {
			return protector.Refuse(c.topic, b.explain(loss))
		}
	}
	return nil
}

// trimPatience is how long CheckTrim waits for ZooKeeper.
const trimPatience = 2 * time.Second

// CheckTrim returns an error or nil for each topic whose oldest records a client wants to delete. An error of a protected topic wraps
// kerr.PolicyViolation.
//
// While ZooKeeper is away, it takes the rules that this broker has read last. A trim is then the only way to make room on a disk.
func (m *Manager) CheckTrim(ctx context.Context, names []string) []error {
	ctx, cancel := context.WithTimeout(ctx, trimPatience)
	defer cancel()
	rules, err := m.rules.Current(ctx)
	if err != nil {
		rules = m.rules.LastKnown()
	}
	errs := make([]error, len(names))
	for i, name := range names {
		// The view cannot show that a topic is absent, because a broker can lead a partition before its view has the topic.
		if protocol.ValidateTopicName(name) != nil || rules.Protector(name) == nil {
			continue
		}
		t := topicrules.Topic{Name: name}
		if topicrules.IsRepartitionName(name) {
			// Without its overrides, the topic does not count as a repartition topic. So an error leaves it protected.
			t.Overrides, _ = m.zk.Configs.Get(ctx, zkmeta.TopicConfig(name))
		}
		errs[i] = rules.CheckTrim(t)
		m.logRefusal("refused to delete records", name, errs[i])
	}
	return errs
}

// logRefusal logs an error, if there is one. It is for responses that have no text, so that their client cannot tell the reason.
func (m *Manager) logRefusal(message, topic string, err error) {
	if err != nil && m.refusalLines.Allow() {
		m.cfg.Logger.Warn(message, "topic", topic, "err", err, "suppressed", m.refusalLines.Suppressed())
	}
}
