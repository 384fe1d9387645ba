package imageenv

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// propertyOf returns the property that an environment variable stands for, or "". One underscore is a
// dot, two are an underscore, and three are a hyphen.
func propertyOf(variable string) string {
	if variable == "CLUSTER_ID" {
		return "cluster.id"
	}
	name, ok := strings.CutPrefix(variable, "KAFKA_")
	if !ok {
		return ""
	}
	name = strings.ToLower(strings.TrimPrefix(name, "CFG_")) // Bitnami's image has the prefix KAFKA_CFG_
	name = strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(name)
	// This property has capital letters, which a variable cannot express. Alike ignores case and punctuation.
	if camelCase := "zookeeper.clientCnxnSocket"; properties.Alike(name, camelCase) {
		return camelCase
	}
	return name
}

// correctName restores the underscores and hyphens in the names of listeners and SASL mechanisms, which propertyOf has turned
// into dots. For example, KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH has become listener.name.sasl.ssl.ssl.client.auth.
// If there is a listener SASL_SSL, the result is listener.name.sasl_ssl.ssl.client.auth.
func (c *Container) correctName(property string) string {
	if !strings.HasPrefix(property, listenerPrefix) { // only the properties of a listener have a listener or a mechanism in their names
		return property
	}
	hyphenated := strings.Replace(property, ".scram.sha.", ".scram-sha-", 1)
	rest := strings.TrimPrefix(hyphenated, listenerPrefix)
	// Find the listener whose name, written with dots, is a prefix of rest. The remainder must be a real property, optionally with
	// a SASL mechanism in front.
	for _, listener := range c.mentionedListeners() {
		dotted := strings.NewReplacer("_", ".", "-", ".").Replace(listener)
		remainder, ok := strings.CutPrefix(rest, dotted+".")
		if ok && c.input.IsProperty(mechanismPrefix().ReplaceAllString(remainder, "")) {
			return listenerPrefix + listener + "." + remainder
		}
	}
	return listenerPrefix + rest
}

// mechanismPrefix matches the SASL mechanism at the start of a property such as plain.sasl.jaas.config.
var mechanismPrefix = lazyregexp.New(`^(plain|scram-sha-256|scram-sha-512|gssapi|oauthbearer)\.`)

// mentionedListeners returns, in lower case, the names of the listeners in the properties and in the variables.
func (c *Container) mentionedListeners() (names []string) {
	lists := []string{c.Properties["listeners"], c.Properties[protocolMapProperty]}
	for variable, value := range c.env {
		if slices.Contains([]string{"listeners", "advertised.listeners", protocolMapProperty}, propertyOf(variable)) {
			lists = append(lists, value)
		}
	}
	items := splitAtAny(strings.ToLower(strings.Join(lists, ",")), ", \n")
	slices.Sort(items) // so that the result does not depend on the order of the map
	for _, item := range items {
		name, _, _ := strings.Cut(item, ":")
		names = append(names, name)
	}
	return names
}
