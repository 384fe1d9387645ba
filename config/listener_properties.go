package config

import (
	"strings"
)

// listenerPrefix is the prefix of properties for one listener: listener.name.<listener>.<property>, or
// listener.name.<listener>.<mechanism>.sasl.<…>.
const listenerPrefix = "listener.name."

// ownProperty returns the name of a property that is set for this listener only.
func (l Listener) ownProperty(name string) string {
	return listenerPrefix + strings.ToLower(l.Name) + "." + name
}

// baseProperty returns the general name of a property that is set for one listener. It returns
// other names as they are.
func baseProperty(name string) string {
	base, ok := listenerOverride(name)
	if !ok {
		return name
	}
	// base is the name without listener.name.<listener>. It may still begin with a SASL mechanism, as in plain.sasl.jaas.config.
	_, afterMechanism, ok := strings.Cut(base, ".")
	if !ok {
		return base
	}
	knownOnlyWithoutMechanism := brokerTable.byName[base] == nil && brokerTable.byName[afterMechanism] != nil
	if strings.HasPrefix(afterMechanism, "sasl.") || knownOnlyWithoutMechanism {
		return afterMechanism
	}
	return base
}

// inLowerCase corrects the name of a property that is for one of the broker's listeners, but does
// not have the listener's name in lower case. It returns other names as they are.
func (b *Broker) inLowerCase(name string) string {
	for _, l := range b.Listeners {
		own := l.ownProperty("")
		if len(name) > len(own) && strings.EqualFold(name[:len(own)], own) {
			return own + name[len(own):]
		}
	}
	return name
}
