package admin

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/dataloss"
)

// lossesWith returns the settings whose change can delete records on a broker with these values, each with its effect.
// If a value is not known before or after the change, it assumes the worst.
func (c ConfigChange) lossesWith(present ConfigValues) map[string]string {
	values := changedValues{ConfigChange: c, present: present}
	losses := dataloss.Find(c.Resource.Type, values)
	for name := range losses {
		// A deleted setting falls back to the broker's default. That can be unknown although the broker was read: a topic does not
		// show log.retention.hours. The loss is then not certain.
		brokerWasRead := present[name].ConfigSynonyms != nil // if not, the caller says that the loss is not certain
		if brokerWasRead && values.After(name) == dataloss.Unknown {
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

// Changes reports whether the change sets a setting, or deletes a value that the resource may have.
func (c changedValues) Changes(name string) bool {
	if HasProperty(c.Set, name) {
		return true
	}
	v, shown := c.present[name]
	return slices.Contains(c.Remove, name) && (!shown || v.IsOwn(c.Resource))
}

// Before returns the value that applies now.
func (c changedValues) Before(name string) string {
	if value, known := c.present.inForce(name); known {
		return strings.ToLower(value)
	}
	return dataloss.Unknown
}

// After returns the value that the change sets. If the change deletes the setting, it returns the default.
func (c changedValues) After(name string) string {
	if !c.Changes(name) {
		return c.Before(name)
	}
	if i := slices.IndexFunc(c.Set, func(p Property) bool { return p.Name == name }); i >= 0 {
		return strings.ToLower(strings.TrimSpace(c.Set[i].Value))
	}
	value, known := c.present[name].Default(c.Resource)
	if !known {
		return dataloss.Unknown
	}
	return strings.ToLower(strings.TrimSpace(value))
}
