package config

import (
	"maps"
	"slices"
	"strings"
)

// tlsStoreProperties are the properties of key stores and trust stores. They can change while a
// listener is open.
var tlsStoreProperties = []string{
	"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.key.password",
	"ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
}

// listenerLimits are the limits that a listener can have of its own. They can be set for one broker
// or for all, and can change while the listener is open.
var listenerLimits = []string{maxConnections, maxConnectionRate, "num.network.threads"}

// frozenBy reports whether a property is frozen, and returns the open listener that it belongs to.
func (l *layers) frozenBy(name string) (listener Listener, isFrozen bool) {
	// For listener.name.internal.plain.sasl.jaas.config, afterListener is plain.sasl.jaas.config, and the base property sasl.jaas.config.
	afterListener, isForListener := listenerOverride(name)
	if !isForListener || !l.listenersAreOpen {
		return Listener{}, false
	}
	canChange := slices.Contains(tlsStoreProperties, afterListener) || slices.Contains(listenerLimits, afterListener)
	isUnknown := brokerTable.byName[baseProperty(name)] == nil // it has no effect that could be delayed
	if canChange || isUnknown {
		return Listener{}, false
	}
	return l.listenerOf(name)
}

// listenerOf returns the current listener that a property listener.name.<listener>.… belongs to.
func (l *layers) listenerOf(name string) (Listener, bool) {
	i := slices.IndexFunc(l.current.Listeners, func(o Listener) bool { return strings.HasPrefix(name, o.ownProperty("")) })
	if i < 0 {
		return Listener{}, false
	}
	return l.current.Listeners[i], true
}

// restoreFrozen resets the frozen properties to the values that are in effect. merged has all properties as they were set.
func (l *layers) restoreFrozen(merged map[string]string) {
	maps.DeleteFunc(merged, func(name, _ string) bool {
		_, isFrozen := l.frozenBy(name)
		return isFrozen
	})
	for name, value := range l.effective {
		if _, isFrozen := l.frozenBy(name); isFrozen {
			merged[name] = value
		}
	}
}
