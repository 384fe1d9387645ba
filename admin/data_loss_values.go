package admin

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file tests a change of settings against lossRules, the list of changes that can delete records. For example, one rule says that
// lowering retention.ms, with the cleanup policy "delete", has the effect "deletes older records". The effect becomes part of a warning.

// lossesWith returns the settings whose change can delete records on a broker with these values, each with its effect.
// If a value is not known before or after the change, it assumes the worst.
func (c ConfigChange) lossesWith(present ConfigValues) map[string]string {
	values := changedValues{ConfigChange: c, present: present}
	kind := c.Resource.Type
	losses := map[string]string{}
	for _, rule := range slices.Concat(lossRules, c.mirrorNoteRules()) {
		name := rule.nameFor(kind) // the setting's name; "" if this kind of resource does not have it
		if name == "" || !values.changes(name) {
			continue
		}
		// The cleanup policy matters only for a topic. A broker's value is the default for topics with any policy.
		applies := kind != kmsg.ConfigResourceTypeTopic || rule.policy == "" || mayHave(values.after(cleanupPolicy), rule.policy)
		if !applies || !rule.loses(values.before(name), values.after(name)) {
			continue
		}
		losses[name] = rule.effect
		// A deleted setting falls back to the broker's default. That can be unknown although the broker was read: a topic does not
		// show log.retention.hours. The loss is then not certain.
		brokerWasRead := present[name].ConfigSynonyms != nil // if not, the caller says that the loss is not certain
		if brokerWasRead && values.after(name) == unknownValue {
			losses[name] += " if a broker's default is lower"
		}
	}
	return losses
}

// changedValues gives the values of a resource before and after a change, in lower case.
type changedValues struct {
	ConfigChange
	present ConfigValues
}

// changes reports whether the change sets a setting, or deletes a value that the resource may have.
func (c changedValues) changes(name string) bool {
	if HasProperty(c.Set, name) {
		return true
	}
	v, shown := c.present[name]
	return slices.Contains(c.Remove, name) && (!shown || v.IsOwn(c.Resource))
}

func (c changedValues) before(name string) string {
	if value, known := c.present.inForce(name); known {
		return strings.ToLower(value)
	}
	return unknownValue
}

// after returns the value that the change sets. If the change deletes the setting, it returns the default.
func (c changedValues) after(name string) string {
	if !c.changes(name) {
		return c.before(name)
	}
	if i := slices.IndexFunc(c.Set, func(p Property) bool { return p.Name == name }); i >= 0 {
		return strings.ToLower(strings.TrimSpace(c.Set[i].Value))
	}
	value, known := c.present[name].Default(c.Resource)
	if !known {
		return unknownValue
	}
	return strings.ToLower(strings.TrimSpace(value))
}
