package config

import (
	"maps"
	"strings"
)

// listenerValues returns the values of all properties as one listener sees them. They are the broker's parsed values v,
// overridden by the entries listener.name.<listener>.<property> of given.
//
// It ignores entries that also name a mechanism, such as listener.name.<listener>.<mechanism>.sasl.jaas.config.
func listenerValues(l Listener, v values, given map[string]string) (values, error) {
	prefix := l.ownProperty("")
	return valuesWithPrefix(prefix, v, given)
}

// valuesWithPrefix returns a copy of v, in which each entry <prefix><property> of given replaces the value of that property.
func valuesWithPrefix(prefix string, v values, given map[string]string) (values, error) {
	own := maps.Clone(v)
	for name, value := range given {
		base, ok := strings.CutPrefix(name, prefix)
		p := brokerTable.byName[base]
		if !ok || p == nil {
			continue
		}
		canonical, invalid := p.parse(value)
		if invalid != nil {
			if p.kind == kindPassword {
				value = hidden // keep the password out of the error
			}
			return nil, wrongValue(name, value, p.accepts())
		}
		own[base] = canonical
	}
	return own, nil
}
