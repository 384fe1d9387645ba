package topics

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// This file works out what a change of settings means for a relay topic. The setting of a route has the target in its name, and the
// condition in its value. A few other settings have a target as their value, such as the failed topic.

// overridesChange is a change of the overrides of any topic, whether or not it is a relay topic.
type overridesChange struct {
	topic         string
	before, after map[string]string // before is nil for a new topic; each value in after has been validated
	rights        RelayRights
	// planned holds the topics that the same request would create. It is filled only with validateOnly, when those topics are
	// not really created. The value says whether the topic is a relay topic.
	planned map[string]bool
}

func (c overridesChange) makesRelay() bool {
	return relayconfig.Enabled(c.after) && !relayconfig.Enabled(c.before)
}

// changesRouting reports whether the change can affect where records go. That includes the removal of a route, and a shorter wait
// for a producer's commit or rollback. Both can send records to the topic for failed ones.
func (c overridesChange) changesRouting() bool {
	// Every relay topic has some fixed values. Add them to both maps, so that omitting them is no change.
	withFixedValues := func(overrides map[string]string) map[string]string {
		values := relayconfig.Required()
		maps.Copy(values, overrides)
		return values
	}
	return relayconfig.SteersDifferently(withFixedValues(c.before), withFixedValues(c.after))
}

// targets returns two sorted lists of target topics. settings is the parsed form of c.after.
//   - changed has the targets of all settings that the change adds or alters. The client needs rights for them.
//   - newlyNamed has the targets that must exist: the same ones, except those of existing routes that only get another filter.
func (c overridesChange) targets(settings *relayconfig.Settings) (changed, newlyNamed []string) {
	for name, target := range settings.NamedTopics() {
		oldValue, existed := c.before[name]
		isNew := !existed || c.makesRelay()
		switch {
		case isNew:
			changed = append(changed, target)
			newlyNamed = append(newlyNamed, target)
		case oldValue == c.after[name]: // the setting stays as it is
		case strings.HasPrefix(name, relayconfig.RoutePrefix):
			changed = append(changed, target)
		case strings.TrimSpace(oldValue) != target: // the value is the target, and it differs in more than white space
			changed = append(changed, target)
			newlyNamed = append(newlyNamed, target)
		}
	}
	slices.Sort(changed)
	slices.Sort(newlyNamed)
	return slices.Compact(changed), slices.Compact(newlyNamed)
}
