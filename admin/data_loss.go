package admin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file decides whether a change of settings can delete records. Each broker has its own defaults, so the answer can
// differ between the replicas of a topic.
//
// ConfigChange.lossesWith judges the values of one broker, and assumes the worst for every value that is missing. So a call with
// only some values, or none, tells what could happen at worst. findLosses combines the results of all brokers with a replica.

// findLosses returns the settings whose change can delete records, each with its effect. doubts has the settings for which that is
// unknown, each with the cause.
func (c ConfigChange) findLosses(s ConfigState) (losses, doubts map[string]string) {
	f := lossFinder{change: c, losses: map[string]string{}, doubts: map[string]string{}}
	if s.Err != nil {
		f.addUnreadableResource(s.Err)
		return f.losses, f.doubts
	}
	var readable, unreadable []int32 // the brokers with a replica
	for _, id := range slices.Sorted(maps.Keys(s.OnReplicas)) {
		if s.OnReplicas[id].Err == nil {
			readable = append(readable, id)
		} else {
			unreadable = append(unreadable, id)
		}
	}
	// Prefer the values of a broker with a replica. s.Values may come from a broker without one, which has other defaults.
	present := s.Values
	if len(readable) > 0 {
		present = s.OnReplicas[readable[0]].Values
	}
	f.addLosses(present)
	for _, id := range readable { // a broker adds something only if its defaults lose more than those in present
		f.addFurtherLosses(id, s.OnReplicas[id].Values)
	}
	for _, id := range unreadable {
		f.addUnreadableBroker(s.OnReplicas[id].Err, c.onlyOverrides(present))
	}
	return f.losses, f.doubts
}

type lossFinder struct {
	change         ConfigChange
	losses, doubts map[string]string
}

// addUnreadableResource adds a doubt for each setting whose change deletes records in the worst case.
func (f *lossFinder) addUnreadableResource(cause error) {
	var noValues ConfigValues
	for name := range f.change.lossesWith(noValues) {
		f.doubts[name] = fmt.Sprintf("the present settings cannot be read (%.200s)", cause)
	}
}

// addLosses adds what the change causes with the values of one broker.
func (f *lossFinder) addLosses(present ConfigValues) {
	for name, effect := range f.change.lossesWith(present) {
		// Without the present value of a broker setting, lossesWith has assumed the worst. So the loss is only a doubt.
		if _, known := present.inForce(name); !known && f.change.Resource.Type == kmsg.ConfigResourceTypeBroker {
			f.doubts[name] = "the brokers do not show the present value; depending on that value, the change " + effect
		} else {
			f.losses[name] = effect
		}
	}
}

// addFurtherLosses adds the losses that this broker's values cause and that are not recorded yet. Their texts name the broker.
func (f *lossFinder) addFurtherLosses(id int32, present ConfigValues) {
	for name, effect := range f.change.lossesWith(present) {
		if f.losses[name] == "" {
			f.losses[name] = fmt.Sprintf("%s on broker %d, which has another default", effect, id)
		}
	}
}

// addUnreadableBroker adds the doubts about a broker that may have any defaults. Only the resource's own values are known there.
func (f *lossFinder) addUnreadableBroker(cause error, overrides ConfigValues) {
	for name, effect := range f.change.lossesWith(overrides) {
		if f.losses[name] == "" && f.doubts[name] == "" {
			f.doubts[name] = fmt.Sprintf("%v; if that broker has another default, the change %s there", cause, effect)
		}
	}
}

// CouldDeleteRecords reports whether a change of a topic or of all brokers could delete records on a broker with the worst possible
// defaults. If not, the caller need not read the settings of each broker. present has the resource's values, and may be nil.
func (c ConfigChange) CouldDeleteRecords(present ConfigValues) bool {
	return len(c.lossesWith(c.onlyOverrides(present))) > 0
}

// onlyOverrides returns the values that are set for the topic itself, or for all brokers if the change is about them. It drops
// everything that depends on one broker's defaults.
func (c ConfigChange) onlyOverrides(values ConfigValues) ConfigValues {
	ownSource := kmsg.ConfigSourceDynamicTopicConfig
	if c.Resource.isAllBrokers() {
		ownSource = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	overrides := ConfigValues{}
	for name, v := range values {
		if v.Source == ownSource {
			v.ConfigSynonyms = nil // they list the defaults behind the value
			overrides[name] = v
		}
	}
	return overrides
}
