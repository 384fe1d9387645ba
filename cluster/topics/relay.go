package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// RelayRights returns an error unless the author of a change may decide where the records of a relay topic go,
// and have them copied to the targets. The Manager calls it in the goroutine of its own caller. nil allows everything.
type RelayRights func(relayTopic string, targets []string) error

// relayChange is a change of a topic's overrides, which may be or become those of a relay topic.
type relayChange struct {
	topic         string
	before, after map[string]string // before is nil for a new topic; after is valid
	rights        RelayRights
	// planned has the topics that the same request would create, if it only validates. The value says
	// whether it is a relay topic.
	planned map[string]bool
}

// enables reports whether the change makes a relay topic.
func (c relayChange) enables() bool {
	return relayconfig.Enabled(c.after) && !relayconfig.Enabled(c.before)
}

// neededLevel returns the level of the relay feature that every broker needs for the change. Level 1 knows no
// window against duplicates, not even one of 0.
func (c relayChange) neededLevel() int16 {
	if window, set := c.after[relayconfig.DedupWindowMS]; set && window != c.before[relayconfig.DedupWindowMS] {
		return 2
	}
	if c.enables() {
		return 1
	}
	return 0
}

// steers reports whether the change can affect where records go. Removing a route does, and so does a shorter
// wait for a decision: both send records to the failed topic.
func (c relayChange) steers() bool {
	before, after := relayconfig.Stored(), relayconfig.Stored() // the author need not repeat these
	maps.Copy(before, c.before)
	maps.Copy(after, c.after)
	return relayconfig.SteersDifferently(before, after)
}

// targets returns the topics of the settings that the change sets or changes, and those of them that
// their setting did not name before. Both are sorted.
func (c relayChange) targets(settings *relayconfig.Settings) (changed, newlyNamed []string) {
	for name, target := range settings.NamedTopics() {
		old, had := c.before[name]
		had = had && !c.enables()
		isRoute := strings.HasPrefix(name, relayconfig.RoutePrefix)
		if had && (old == c.after[name] || !isRoute && strings.TrimSpace(old) == target) {
			continue
		}
		changed = append(changed, target)
		if !had || !isRoute {
			newlyNamed = append(newlyNamed, target)
		}
	}
	slices.Sort(changed)
	slices.Sort(newlyNamed)
	return slices.Compact(changed), slices.Compact(newlyNamed)
}

func invalidRelay(format string, args ...any) error {
	return apierror.New(kerr.InvalidConfig, "Invalid relay settings: %s.", fmt.Sprintf(format, args...))
}

// checkStaysRelay refuses to make an ordinary topic of a relay topic.
func checkStaysRelay(topic string, before, after map[string]string) error {
	if relayconfig.Enabled(before) && !relayconfig.Enabled(after) {
		return invalidRelay("%s is a relay topic, so %s must stay true; to end it, delete the topic when nothing is pending", topic, relayconfig.Enable)
	}
	return nil
}

// checkRelay makes the checks of relay settings that depend on the author and on the cluster. The rights
// come first, so that an error says nothing about topics that the author may not use.
func (m *Manager) checkRelay(ctx context.Context, c relayChange) error {
	settings, err := relayconfig.Parse(c.after)
	if settings == nil {
		return err
	}
	changed, newlyNamed := c.targets(settings)
	if c.rights != nil && c.steers() {
		if err := c.rights(c.topic, changed); err != nil {
			return err
		}
	}
	if c.enables() {
		if m.isInternal(c.topic) {
			return invalidRelay("%s is an internal topic, and cannot be a relay topic", c.topic)
		}
	}
	if level := c.neededLevel(); level > 0 {
		if err := m.checkFeature(ctx, feature.Relay, level, invalidRelay); err != nil {
			return err
		}
	}
	return m.checkTargets(ctx, c, newlyNamed)
}

// checkTargets checks that newly named topics are ordinary topics. One may become a relay topic later, or
// at the same time. It then refuses copies, so there are no chains in that case either.
func (m *Manager) checkTargets(ctx context.Context, c relayChange, targets []string) error {
	// The request for a deletion goes last. So it is read first, or a deletion that ends meanwhile would be missed.
	deleting := make([]bool, len(targets))
	for i, target := range targets {
		var err error
		if deleting[i], err = m.zk.Topics.DeletionRequested(ctx, target); err != nil {
			return err
		}
	}
	assignments, err := m.zk.Topics.Assignments(ctx, targets, nil)
	if err != nil {
		return err
	}
	configs, err := m.Configs(ctx, targets)
	if err != nil {
		return err
	}
	for i, target := range targets {
		plannedRelay, planned := c.planned[target]
		switch {
		case target == c.topic:
			return invalidRelay("the relay topic %s cannot pass records on to itself", target)
		case m.isInternal(target):
			return invalidRelay("%s is an internal topic, and cannot get copies", target)
		case !planned && errors.Is(assignments[i].Err, kerr.UnknownTopicOrPartition):
			return invalidRelay("the topic %s does not exist; create it first", target)
		case plannedRelay || !planned && relayconfig.Enabled(configs[i].Values):
			return invalidRelay("%s is a relay topic, and relay topics cannot form chains or loops", target)
		case deleting[i]:
			return invalidRelay("the topic %s is being deleted", target)
		}
	}
	return nil
}

func (m *Manager) isInternal(topic string) (internal bool) {
	if m.cfg.Internal != nil {
		_, internal = m.cfg.Internal(m.settings.Broker(), topic)
	}
	return internal
}

// isRelay reports whether the request is for a relay topic.
func (r *CreateRequest) isRelay() bool {
	if !slices.ContainsFunc(r.Configs, func(o ConfigOp) bool { return o.Name == relayconfig.Enable }) {
		return false
	}
	values, _ := configValues(r.Configs) // plan reports the error
	return relayconfig.Enabled(values)
}

// addStoredRelayValues adds the values that every relay topic stores to its valid overrides.
func addStoredRelayValues(overrides map[string]string) {
	if relayconfig.Enabled(overrides) {
		maps.Copy(overrides, relayconfig.Stored())
	}
}
