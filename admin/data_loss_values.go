package admin

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lossesWith returns the settings whose change can delete records on a broker with these values, each with its effect.
// If a value is not known before or after the change, it assumes the worst.
func (c ConfigChange) lossesWith(present ConfigValues) map[string]string {
	values := changedValues{c, present}
	kind := c.Resource.Type
	losses := map[string]string{}
	for _, rule := range lossRules {
		name := rule.nameFor(kind)
		if name == "" || !values.changes(name) {
			continue
		}
		// The cleanup policy matters only for a topic. A broker's value is the default for topics with any policy.
		applies := kind != kmsg.ConfigResourceTypeTopic || rule.policy == "" || mayHave(values.after(cleanupPolicy), rule.policy)
		if !applies || !rule.loses(values.before(name), values.after(name)) {
			continue
		}
		losses[name] = rule.effect
		// A deleted setting falls back to a default. The broker's synonyms list the defaults, but the value can still be unknown,
		// for example if it has another unit. The warning then gets a condition. Values without synonyms stand for a broker that
		// could not be read, and lossFinder words the doubt about such a broker itself.
		hasListedDefaults := present[name].ConfigSynonyms != nil
		if hasListedDefaults && values.after(name) == unknownValue {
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
	if value := c.present[name].Value; value != nil {
		return strings.ToLower(*value)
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
