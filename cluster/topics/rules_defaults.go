package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/dataloss"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// This file enforces the rules for topics on changes of the brokers' settings. Topics inherit defaults from these, and the copies of a
// mirror get settings from its definition.

// CheckInherited returns an error if a change of a dynamic broker configuration gives a topic something that a rule forbids. It judges
// by the rules before the change. So a client must change a rule first, and a change of rules alone is never refused here.
func (m *Manager) CheckInherited(ctx context.Context, c dynconfig.BrokerChange) error {
	changed := c.Names()
	changesDefault := slices.ContainsFunc(changed, config.IsTopicDefault)
	changesMirror := slices.ContainsFunc(changed, mirrorconfig.IsClusterSetting)
	if !changesDefault && !changesMirror {
		return nil
	}
	rules, err := m.rules.Current(ctx)
	if err != nil || len(rules.Rules) == 0 {
		return err
	}
	covered, err := m.readCovered(ctx, rules)
	if err != nil {
		return err
	}
	if changesMirror {
		if err := checkCopies(covered, c, dynconfig.TopicDefaults(m.settings)); err != nil {
			return err
		}
	}
	if !changesDefault {
		return nil
	}
	return m.checkDefaults(ctx, rules, covered, c)
}

type coveredTopic struct {
	topicrules.Topic
	protector *topicrules.Rule // nil unless it is protected
	replicas  []int32
}

// readCovered reads the topics that the rules cover from ZooKeeper, sorted by name. It leaves out those that are being deleted.
func (m *Manager) readCovered(ctx context.Context, rules *topicrules.Set) ([]coveredTopic, error) {
	stored, err := Stored(ctx, m.zk, nil)
	if err != nil {
		return nil, err
	}
	view := m.view.Snapshot()
	var covered []coveredTopic
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if stored[name].Deleting || !rules.Covers(name) {
			continue
		}
		// Overrides that cannot be read are nil. The topic then inherits everything, which is the worst case.
		t := coveredTopic{Topic: topicrules.Topic{Name: name, Overrides: stored[name].Configs}, protector: rules.Protector(name)}
		if known, exists := view.Topic(name); exists {
			for _, p := range known.Partitions {
				t.replicas = append(t.replicas, p.Replicas...)
			}
		}
		covered = append(covered, t)
	}
	return covered, nil
}

// checkDefaults judges each topic with the defaults of each broker that the change affects. It does not matter whether that broker
// has a replica of the topic now, because it can get one later.
func (m *Manager) checkDefaults(ctx context.Context, rules *topicrules.Set, covered []coveredTopic, c dynconfig.BrokerChange) error {
	ids := []int32{m.settings.Broker().ID}
	if c.ForAll {
		for _, b := range m.view.Snapshot().Brokers() {
			ids = append(ids, b.ID)
		}
		for _, t := range covered {
			ids = append(ids, t.replicas...)
		}
	}
	brokers, err := m.layers.read(ctx, ids)
	if err != nil {
		return err
	}
	judged := map[string]bool{} // most brokers have the same defaults, and need only one look at the topics
	for _, b := range brokers {
		before, after := b.with(c.Before, c.ForAll).defaults(), b.with(c.After, c.ForAll).defaults()
		key := fmt.Sprint(before, after)
		if judged[key] || maps.Equal(before, after) {
			continue
		}
		judged[key] = true
		for _, t := range covered {
			change := topicrules.Change{From: t.Topic, To: t.Topic}
			change.From.Defaults = before
			change.To.Defaults = after
			if err := checkInheritance(rules, t, change, b); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b brokerLayers) with(dynamic map[string]string, forAll bool) brokerLayers {
	if forAll {
		b.forAll = dynamic
	} else {
		b.own = dynamic
	}
	return b
}

func checkInheritance(rules *topicrules.Set, t coveredTopic, change topicrules.Change, b brokerLayers) error {
	if t.protector != nil {
		if loss := change.Loss(); loss != "" {
			return t.protector.Refuse(t.Name, "it inherits the default, and "+b.explain(loss))
		}
	}
	return rules.CheckBounds(change)
}

// checkCopies refuses a change of a mirror's definition that could delete records of a protected copy.
func checkCopies(covered []coveredTopic, c dynconfig.BrokerChange, defaults map[string]string) error {
	before := mirrorconfig.Parse(mirrorconfig.ClusterSettings(c.Before))
	after := mirrorconfig.Parse(mirrorconfig.ClusterSettings(c.After))
	for _, t := range covered {
		name := t.Overrides[mirrorconfig.TopicMirror]
		old, next := before[name], after[name]
		if t.protector == nil || !mirrorconfig.StateOf(t.Overrides).IsCopy() || old == nil || next == nil {
			continue
		}
		t.Defaults = defaults
		change := topicrules.Change{From: t.Topic, To: t.Topic}
		change.To.Overrides = maps.Clone(t.Overrides)
		for setting := range old.Config {
			change.To.Overrides[setting] = dataloss.Unknown // the source's value applies again
		}
		maps.Copy(change.To.Overrides, next.Config)
		if loss := change.Loss(); loss != "" {
			return t.protector.Refuse(t.Name, "it gets its settings from the mirror, and "+loss)
		}
	}
	return nil
}
