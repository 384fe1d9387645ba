package config

import (
	"strings"
)

// features is a set of security features. Many properties matter only if the broker uses their feature. For example,
// zookeeper.ssl.crl.enable matters only with TLS to ZooKeeper.
type features uint8

const (
	tlsListeners features = 1 << iota
	saslListeners
	tlsToZooKeeper

	noFeatures features = 0
)

// featureProperties says which features a property configures. A name with a dot at the end means all properties with this
// prefix. The first match counts.
var featureProperties = []struct {
	name     string
	features features
}{
	{"ssl.", tlsListeners},
	{"sasl.", saslListeners},
	{"connections.max.reauth.ms", saslListeners},
	{"connection.failed.authentication.delay.ms", saslListeners},
	{"delegation.token.", tlsListeners | saslListeners}, // only an authenticated client can have one
	{"security.providers", tlsListeners | saslListeners},
	{"zookeeper.ssl.client.enable", noFeatures}, // an exception to the next line: it switches that feature on, so it always matters
	{"zookeeper.ssl.", tlsToZooKeeper},
	{"zookeeper.clientCnxnSocket", tlsToZooKeeper},
}

// featuresConfiguredBy returns the security features that a property configures.
func featuresConfiguredBy(name string) features {
	for _, entry := range featureProperties {
		if name == entry.name || (strings.HasSuffix(entry.name, ".") && strings.HasPrefix(name, entry.name)) {
			return entry.features
		}
	}
	return noFeatures
}

func configuresSecurity(name string) bool { return featuresConfiguredBy(name) != noFeatures }

// configuresUnusedFeature reports whether a property configures security features, and none of them is in use.
func configuresUnusedFeature(name string, inUse features) bool {
	return configuresSecurity(name) && featuresConfiguredBy(name)&inUse == noFeatures
}

// featuresInScopeOf returns the features in use where a property applies: on its listener, or else in the whole broker. ok is false
// if the property is for a listener that this broker does not have.
func (b *Broker) featuresInScopeOf(name string, v values) (inUse features, ok bool) {
	if !strings.HasPrefix(name, listenerPrefix) {
		return b.featuresInUse(v), true
	}
	for _, l := range b.Listeners {
		if strings.HasPrefix(name, l.ownProperty("")) {
			return l.featuresInUse(), true
		}
	}
	return noFeatures, false
}

func (b *Broker) featuresInUse(v values) (all features) {
	for _, l := range b.Listeners {
		all |= l.featuresInUse()
	}
	// The HTTP port can use the general ssl.* properties even if no listener has TLS.
	// b.Web.TLS names the listener whose certificate the port uses. The special name metricsListener selects the general properties.
	webUsesGeneralTLS := b.Web.TLS == metricsListener
	if webUsesGeneralTLS {
		all |= tlsListeners
	}
	if v.bool("zookeeper.ssl.client.enable") || b.ZooKeeper.TLS != nil {
		all |= tlsToZooKeeper
	}
	return all
}

func (l Listener) featuresInUse() (all features) {
	if strings.HasSuffix(l.SecurityProtocol, "SSL") {
		all |= tlsListeners
	}
	if strings.HasPrefix(l.SecurityProtocol, "SASL") {
		all |= saslListeners
	}
	return all
}
