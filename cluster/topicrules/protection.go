package topicrules

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/dataloss"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// This file judges what may happen to protected topics. Each error wraps kerr.PolicyViolation, and has a text for the client.

// Protector returns the first rule that protects a topic, or nil.
func (s *Set) Protector(topic string) *Rule {
	for _, r := range s.Rules {
		if (r.Protect || r.Err != nil) && r.Covers(topic) {
			return r
		}
	}
	return nil
}

// Refuse returns the error for something that the rule protects a topic from. The reason is a clause such as "it cannot be deleted".
func (r *Rule) Refuse(topic, reason string) error {
	if r.Err != nil {
		return r.refuseAsBroken(topic)
	}
	return refuse("The rule '%s' protects the topic '%s': %s. To go on, change the rule first.", r.Name, topic, reason)
}

// CheckDeletion returns an error if a topic is protected.
func (s *Set) CheckDeletion(topic string) error {
	if r := s.Protector(topic); r != nil {
		return r.Refuse(topic, "it cannot be deleted")
	}
	return nil
}

// CheckTrim returns an error if DeleteRecords must leave a topic alone. It needs the topic's name and overrides.
func (s *Set) CheckTrim(t Topic) error {
	if r := s.Protector(t.Name); r != nil && !t.isRepartition() {
		return r.Refuse(t.Name, "its records cannot be deleted")
	}
	return nil
}

// Loss says how a change of settings can delete the topic's records, as a reason for Refuse. Such a text is called a loss. It is "" if
// the change is harmless. It assumes the worst of each unknown default.
func (c Change) Loss() string {
	losses := dataloss.Find(kmsg.ConfigResourceTypeTopic, c)
	if len(losses) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(losses)))
		return fmt.Sprintf("a change of %s from %s to %s %s", name, shown(c.Before(name)), shown(c.After(name)), losses[name])
	}
	was, is := c.From.Overrides, c.To.Overrides
	switch {
	case relayconfig.Enabled(is) && !relayconfig.Enabled(was):
		return "a relay topic deletes the records that it has passed on"
	case mirrorconfig.StateOf(is).IsCopy() && !mirrorconfig.StateOf(was).IsCopy():
		return "as a mirror's copy, it would delete what the source or the mirror's retention deletes"
	case mirrorconfig.StateOf(is) == mirrorconfig.Discarding && mirrorconfig.StateOf(was) != mirrorconfig.Discarding:
		return "the records that its source lacks cannot be discarded"
	case c.To.isRepartition() && !c.From.isRepartition():
		return "with these settings it counts as a repartition topic of Kafka Streams, which can be trimmed"
	}
	return ""
}

func shown(value string) string {
	if value == dataloss.Unknown {
		return "an unknown value"
	}
	return fmt.Sprintf("%.100s", value)
}
