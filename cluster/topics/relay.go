package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file checks changes to the settings of relay topics.

// RelayRights authorizes the client that requests a change. It returns an error unless the client is allowed to decide where
// the records of relayTopic go, and to have them forwarded to targets. The Manager calls it in the goroutine of its own caller.
// A nil RelayRights allows everything.
type RelayRights func(relayTopic string, targets []string) error

func invalidRelay(format string, args ...any) error {
	return apierror.New(kerr.InvalidConfig, "Invalid relay settings: %s.", fmt.Sprintf(format, args...))
}

func checkStaysRelay(topic string, before, after map[string]string) error {
	if relayconfig.Enabled(before) && !relayconfig.Enabled(after) {
		return invalidRelay("%s is a relay topic, so %s must stay true; to end it, delete the topic when nothing is pending",
			topic, relayconfig.Enable)
	}
	return nil
}

// checkRelay makes the checks of relay settings that depend on the client and on the cluster. It checks the rights first,
// so that an error reveals nothing about topics that the client may not use.
func (m *Manager) checkRelay(ctx context.Context, c overridesChange) error {
	settings, err := relayconfig.Parse(c.after)
	if settings == nil {
		// With an error, the settings are invalid. Without one, this is an ordinary topic, and there is nothing to check.
		return err
	}
	changed, newlyNamed := c.targets(settings) // the targets of all altered settings, and those among them that are new
	if c.rights != nil && c.changesRouting() {
		if err := c.rights(c.topic, changed); err != nil {
			return err
		}
	}
	if c.makesRelay() {
		if m.isInternal(c.topic) {
			return invalidRelay("%s is an internal topic, and cannot be a relay topic", c.topic)
		}
		if err := checkFeature(ctx, m.zk, feature.Relay, feature.RelayLevel, invalidRelay); err != nil {
			return err
		}
	}
	return m.checkTargets(ctx, c, newlyNamed)
}

// checkTargets checks that newly named targets exist, and are ordinary topics. It cannot prevent that a target becomes a relay
// topic later. That is harmless, because a relay topic refuses the records that another one forwards.
func (m *Manager) checkTargets(ctx context.Context, c overridesChange, targets []string) error {
	// Read the deletion requests before the topics. The controller deletes a topic's znodes first, and its deletion request last.
	// If the reads were swapped, a deletion that ends between them would look like an existing topic without a deletion request.
	deleting := make([]bool, len(targets))
	for i, target := range targets {
		var err error
		if deleting[i], err = m.zk.Topics.DeletionRequested(ctx, target); err != nil {
			return err
		}
	}
	assignments, err := m.zk.Topics.Assignments(ctx, targets, nil) // shows which topics exist
	if err != nil {
		return err
	}
	configs, err := m.Configs(ctx, targets)
	if err != nil {
		return err
	}
	for i, target := range targets {
		isRelay, isPlanned := c.planned[target] // planned: the same request would create the target, but only validates
		if !isPlanned {
			isRelay = relayconfig.Enabled(configs[i].Values)
		}
		switch {
		case target == c.topic:
			return invalidRelay("the relay topic %s cannot pass records on to itself", target)
		case m.isInternal(target):
			return invalidRelay("%s is an internal topic, and cannot get copies", target)
		case !isPlanned && errors.Is(assignments[i].Err, kerr.UnknownTopicOrPartition):
			return invalidRelay("the topic %s does not exist; create it first", target)
		case isRelay:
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

func (r *CreateRequest) isRelay() bool {
	if !slices.ContainsFunc(r.Configs, func(o ConfigOp) bool { return o.Name == relayconfig.Enable }) {
		return false
	}
	values, _ := configValues(r.Configs) // the validation of the request reports this error
	return relayconfig.Enabled(values)
}

// addFixedRelayValues adds fixed values to the overrides of a relay topic, such as an unlimited retention. They keep the replicas
// from deleting a record that was not forwarded yet.
func addFixedRelayValues(overrides map[string]string) {
	if relayconfig.Enabled(overrides) {
		maps.Copy(overrides, relayconfig.Required())
	}
}
