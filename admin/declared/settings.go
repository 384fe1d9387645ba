package declared

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// This file compares the settings that a user's file declares for a resource, such as a topic, with the present ones. A value is
// the resource's "own" if it is set for that resource, instead of being a default.

// SettingChange sets or deletes one setting.
type SettingChange struct {
	Name          string
	Before, After *string // nil means no value of its own
	Default       string  // the value that applies without an own value; "" if empty or unknown
	Loss          string  // says which records the change can delete; "" if none
	Doubt         string  // says why it is unknown whether records are lost; "" if it is known
}

// Settings are the changes of one topic, one group, or the quotas of one user or client. They are sorted by name.
type Settings []SettingChange

// Split returns the values to set and the names to delete.
func (s Settings) Split() (set []admin.Property, remove []string) {
	for _, c := range s {
		if c.After == nil {
			remove = append(remove, c.Name)
		} else {
			set = append(set, admin.Property{Name: c.Name, Value: *c.After})
		}
	}
	return set, remove
}

// Change returns the changes as one change of a resource.
func (s Settings) Change(of admin.Resource) admin.ConfigChange {
	set, remove := s.Split()
	return admin.ConfigChange{Resource: of, Set: set, Remove: remove}
}

// compare returns the changes that lead from the present values to the wanted ones. A wanted value becomes an own value, even if
// it equals the default. An own value that the map wanted lacks is deleted if managedByFile returns true for it. Temporary
// settings, such as the throttle of a reassignment, are never deleted this way.
func compare(present admin.ConfigValues, wanted map[string]string, managedByFile func(name string) bool) (changes Settings) {
	add := func(name string, after *string) {
		c := SettingChange{Name: name, After: after, Default: defaultOf(present[name])}
		if isOwn(present[name]) {
			c.Before = new(present[name].Text())
		}
		changes = append(changes, c)
	}
	for name, value := range wanted {
		if !isOwn(present[name]) || !hasValue(present[name], value) {
			add(name, &value)
		}
	}
	for name, v := range present {
		if _, named := wanted[name]; named {
			continue
		}
		if isOwn(v) && managedByFile(name) && !isTemporary(name) {
			add(name, nil)
		}
	}
	slices.SortFunc(changes, func(a, b SettingChange) int { return strings.Compare(a.Name, b.Name) })
	return changes
}

// review finds out whether the changes can delete records, as a lower retention does. It sets Loss and Doubt in each change, and
// returns all warnings of the review.
func (s Settings) review(of admin.Resource, state admin.ConfigState) []string {
	review := s.Change(of).Review(state)
	for i := range s {
		s[i].Loss = review.Losses[s[i].Name]
		s[i].Doubt = review.Doubts[s[i].Name]
	}
	return review.Warnings
}

// hasValue reports whether a setting has the wanted value. It compares by the setting's type, because brokers show 1 as 1.0
// and True as true.
func hasValue(v admin.ConfigValue, wanted string) bool {
	present := strings.TrimSpace(v.Text())
	switch {
	case v.ConfigType == kmsg.ConfigTypeBoolean:
		return strings.EqualFold(present, wanted)
	case v.ConfigType == kmsg.ConfigTypeList || v.Name == relayconfig.CheckBackoffMS:
		// CheckBackoffMS is a list too, such as [500,60000]. Spaces in a list do not matter, and wanted has none.
		return strings.Join(strings.Fields(present), "") == wanted
	case v.ConfigType == kmsg.ConfigTypeInt || v.ConfigType == kmsg.ConfigTypeLong:
		a, errA := strconv.ParseInt(present, 10, 64)
		b, errB := strconv.ParseInt(wanted, 10, 64)
		return errA == nil && errB == nil && a == b
	case v.ConfigType == kmsg.ConfigTypeDouble:
		a, errA := strconv.ParseFloat(present, 64)
		b, errB := strconv.ParseFloat(wanted, 64)
		return errA == nil && errB == nil && a == b
	}
	return present == wanted
}

// ownValues returns the values for which [isOwn] is true.
func ownValues(present admin.ConfigValues) map[string]string {
	own := present.Own(topicOrQueue)
	maps.DeleteFunc(own, func(name, _ string) bool { return mirrorconfig.IsTopicSetting(name) })
	return own
}

// topicOrQueue is a dummy argument for Own, IsOwn and Default. These methods only need to know whether the resource is a broker,
// and a file declares no settings of brokers.
var topicOrQueue = admin.TopicResource("")

// isOwn reports whether a value is set for the resource itself. The settings that a mirror keeps in its topics do not count,
// because a file is not allowed to change them.
func isOwn(v admin.ConfigValue) bool {
	return v.IsOwn(topicOrQueue) && !mirrorconfig.IsTopicSetting(v.Name)
}

// defaultOf returns what applies to a resource without a value of its own, or "" if that is not known.
func defaultOf(v admin.ConfigValue) string {
	value, _ := v.Default(topicOrQueue)
	return value
}
