package config

import (
	"fmt"
	"slices"
	"strings"
)

// This file turns Kafka's ssl.* properties into TLS settings.

// TLS has the TLS settings of one listener. Connections to other brokers use those of the listener
// that they connect to. Connections to ZooKeeper have a TLS value of their own.
type TLS struct {
	KeyStore   Store
	TrustStore Store  // without one, the system's CAs are trusted
	ClientAuth string // ssl.client.auth: none, requested or required

	// MinVersion and MaxVersion are constants of package crypto/tls.
	MinVersion, MaxVersion uint16
	// CipherSuites are those for TLS 1.2; nil means Go's default. In TLS 1.3 there is no choice.
	CipherSuites []uint16

	CheckHostname   bool   // ssl.endpoint.identification.algorithm, for outgoing connections
	MappingRules    string // ssl.principal.mapping.rules
	AllowDNChanges  bool   // ssl.allow.dn.changes
	AllowSANChanges bool   // ssl.allow.san.changes

	warnings []string // are logged at the start; see tlsWarnings
}

// buildTLS sets the TLS settings of each listener that uses TLS, and those of the HTTP port.
func buildTLS(b *Broker, v values, given map[string]string) error {
	b.TLS = map[string]TLS{}
	for _, l := range b.Listeners {
		usesTLS := l.featuresInUse()&tlsListeners != 0
		if !usesTLS {
			continue
		}
		t, err := listenerTLS(l, v, given, b.JVM)
		if err != nil {
			return err
		}
		b.TLS[l.Name] = t
	}
	return buildWebTLS(b, v)
}

// listenerTLS reads the settings of one listener. It can override each general property with listener.name.<listener>.<property>.
func listenerTLS(l Listener, v values, given map[string]string, java JVM) (TLS, error) {
	own, err := listenerValues(l, v, given)
	if err != nil {
		return TLS{}, err
	}
	// As in Kafka, a listener with SASL asks for certificates only if its own property says so.
	usesSASL := l.featuresInUse()&saslListeners != 0
	if _, set := given[l.ownProperty("ssl.client.auth")]; !set && usesSASL {
		own["ssl.client.auth"] = "none"
	}
	// effectiveName returns the name under which a property is set: the listener's own, or else the general one.
	effectiveName := func(property string) string {
		if _, set := given[l.ownProperty(property)]; set {
			return l.ownProperty(property)
		}
		return property
	}
	t, err := tlsOf(l.Name, own, effectiveName)
	if err != nil {
		return TLS{}, err
	}
	if !t.TrustStore.Exists() {
		if err := checkEmptyTrustStore(t, own, effectiveName); err != nil {
			return TLS{}, err
		}
		t.TrustStore = defaultTrustStore(t, java)
	}
	return t, nil
}

// checkEmptyTrustStore checks a listener that asks for client certificates, but has no trust store. It refuses a general property that
// is set and empty, such as "ssl.truststore.location=". Kafka does not start with that, and ignoring it would admit every certificate
// of a public CA. The listener's own property may be empty: that is how a listener does without the general trust store.
func checkEmptyTrustStore(t TLS, v values, effectiveName func(string) string) error {
	if t.ClientAuth == "none" {
		return nil
	}
	for _, property := range []string{"ssl.truststore.location", "ssl.truststore.certificates"} {
		_, isSet := v.lookup(property) // if so, its value is empty, because the listener has no trust store
		isGeneral := effectiveName(property) == property
		if isSet && isGeneral {
			return wrongValue(property, "",
				"the CAs of the clients. Remove it to accept client certificates of all CAs that this machine trusts")
		}
	}
	return nil
}

// defaultTrustStore returns the trust store of a listener that has none: that of Kafka's JVM, if its
// options name one. Otherwise the store stays empty, and the system's CAs are trusted.
func defaultTrustStore(t TLS, java JVM) Store {
	const property = "javax.net.ssl.trustStore"
	if file := java.Properties[property]; file != "" {
		return Store{Properties: t.TrustStore.Properties, Location: file, Password: Secret(java.Properties[property+"Password"])}
	}
	return t.TrustStore
}

const defaultEngineFactory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"

// tlsOf reads the settings of a listener. Its errors and warnings call each property by its effectiveName.
func tlsOf(listener string, v values, effectiveName func(string) string) (t TLS, err error) {
	t = TLS{
		ClientAuth:      v.string("ssl.client.auth"),
		MappingRules:    v.string("ssl.principal.mapping.rules"),
		AllowDNChanges:  v.bool("ssl.allow.dn.changes"),
		AllowSANChanges: v.bool("ssl.allow.san.changes"),
	}
	if v.string("ssl.principal.mapping.rules") == "" { // the operator has emptied the property, which in Kafka means no rules
		// The field MappingRules cannot say so by being empty: there, "" stands for the rule DEFAULT. So store two empty rules.
		const noRules = ","
		t.MappingRules = noRules
		if t.ClientAuth != "none" {
			t.warnings = append(t.warnings, fmt.Sprintf("nobody can authenticate with a certificate on listener %s, "+
				"because %s is empty: remove it, or write DEFAULT", listener, effectiveName("ssl.principal.mapping.rules")))
		}
	}
	const engine, endpoint = "ssl.engine.factory.class", "ssl.endpoint.identification.algorithm"
	if class := v.string(engine); class != "" && class != defaultEngineFactory {
		return t, notSupported(effectiveName(engine), class, "only "+defaultEngineFactory+" is supported")
	}
	switch algorithm := v.string(endpoint); {
	case strings.EqualFold(algorithm, "https"):
		t.CheckHostname = true
	case algorithm != "":
		return t, wrongValue(effectiveName(endpoint), algorithm, "https, or nothing to accept every host name")
	}
	if t.KeyStore, err = keyStoreOf(v, effectiveName); err != nil {
		return t, err
	}
	if t.TrustStore, err = trustStoreOf(v, effectiveName); err != nil {
		return t, err
	}
	if !t.KeyStore.Exists() {
		t.warnings = append(t.warnings,
			fmt.Sprintf("listener %s has no certificate, so that no client can connect: set ssl.keystore.location", listener))
	}
	const protocols, suites = "ssl.enabled.protocols", "ssl.cipher.suites"
	if err := t.setVersions(effectiveName(protocols), v.list(protocols)); err != nil {
		return t, err
	}
	err = t.setCipherSuites(effectiveName(suites), v.list(suites))
	return t, err
}

// tlsWarnings returns what to log about the TLS settings at start.
func (b *Broker) tlsWarnings() (warnings []string) {
	for _, l := range b.Listeners {
		warnings = append(warnings, b.TLS[l.Name].warnings...)
	}
	if b.ZooKeeper.TLS != nil {
		warnings = append(warnings, b.ZooKeeper.TLS.warnings...)
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
