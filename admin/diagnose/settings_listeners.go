package diagnose

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// cutListener splits a name of the form listener.name.LISTENER.REST.
func cutListener(name string) (listener, rest string, ok bool) {
	after, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return "", "", false
	}
	return strings.Cut(after, ".")
}

// checkListenerName reports whether listener.name.LISTENER.REST is a mistake. meant is the name that is probably right, or "".
func (n SettingNames) checkListenerName(listener, rest string) (meant string, isMistake bool) {
	rightListener := strings.ToLower(listener)
	if n.lacksListener(rightListener) {
		rightListener = properties.Nearest(listener, n.Listeners)
	}
	if rightListener == "" { // no listener has a similar name, so there is nothing to suggest
		return "", true
	}
	rightRest := n.correctForListener(rest)
	if rightListener == listener && rightRest == rest {
		return "", false
	}
	return listenerPrefix + rightListener + "." + rightRest, true
}

// lacksListener reports whether the given listener exists on no broker. It is false if the listeners are not known.
func (n SettingNames) lacksListener(listener string) bool {
	return len(n.Listeners) > 0 && !slices.Contains(n.Listeners, listener)
}

// correctForListener corrects the part REST. That is the name of a setting, perhaps after a SASL mechanism, as in
// plain.sasl.jaas.config. It returns rest unchanged if that is right, or resembles no known name.
func (n SettingNames) correctForListener(rest string) string {
	mechanism, setting, _ := strings.Cut(rest, ".")
	if n.accepts(rest) || n.accepts(setting) {
		return rest
	}
	if meant := properties.Nearest(rest, n.Known); meant != "" {
		return meant
	}
	if meant := properties.Nearest(setting, n.Known); meant != "" {
		return mechanism + "." + meant
	}
	return rest
}

// correctListenerPrefix corrects a misspelt "listener.name.", as in listeners.name.external.max.connections. It returns "" for
// other names.
func (n SettingNames) correctListenerPrefix(name string) string {
	first, _, _ := strings.Cut(name, ".")
	if !properties.Near(first, "listener") {
		return ""
	}
	for _, listener := range n.Listeners {
		_, rest, found := strings.Cut(strings.ToLower(name), "."+listener+".")
		if found {
			return listenerPrefix + listener + "." + n.correctForListener(rest)
		}
	}
	return ""
}
