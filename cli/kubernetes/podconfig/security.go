package podconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// This file derives the security settings of a broker from the values of the Helm chart (Spec). A broker has up to three listeners:
// BROKER between the brokers, INTERNAL for clients in Kubernetes, and EXTERNAL for clients outside.

const (
	scramMechanism            = "SCRAM-SHA-512" // the SASL mechanism that the brokers and the commands in their pods use
	enabledMechanismsProperty = "sasl.enabled.mechanisms"
	clientAuth                = "ssl.client.auth"
	tokenValidator            = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
)

// ofListener returns the name of a property for one listener.
func ofListener(listener, property string) string {
	return strings.ToLower("listener.name." + listener + "." + property)
}

// property returns what the chart's value "properties" sets for a listener, with or without the listener's prefix, or "".
func (s Spec) property(listener, name string) string {
	return cmp.Or(strings.TrimSpace(s.Properties[ofListener(listener, name)]), strings.TrimSpace(s.Properties[name]))
}

// SubjectIsSuperUser reports whether the subject of the brokers' certificate must be a super user. That is unnecessary with SCRAM,
// where the brokers log in as a user, and without an authorizer.
func (s Spec) SubjectIsSuperUser() bool {
	return s.TLS && !s.SCRAM && s.Properties["authorizer.class.name"] != ""
}

// stores returns the properties that name the trust store and, if withKey is true, the key store.
func (d Dirs) stores(withKey bool) map[string]string {
	settings := map[string]string{"ssl.truststore.type": "PEM", "ssl.truststore.location": d.trustStore()}
	if withKey {
		settings["ssl.keystore.type"] = "PEM"
		settings["ssl.keystore.location"] = d.keyStore()
	}
	return settings
}

// loginProperties returns the properties with which the broker logs in to other brokers, and the JAAS entry of each listener.
func (p Pod) loginProperties(users map[string]string) map[string]string {
	settings := map[string]string{"sasl.mechanism.inter.broker.protocol": scramMechanism}
	for _, l := range p.listenerList() {
		settings[ofListener(l.name, scramMechanism+".sasl.jaas.config")] = loginModule(users)
	}
	return settings
}

// loginModule returns the JAAS entry of the brokers' own user. users maps names to passwords. Special characters of the
// password become octal escapes, so that they cannot end the quoted string.
func loginModule(users map[string]string) string {
	return fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`,
		BrokerUser, escape(users[BrokerUser], `\%03o`))
}

// mechanismProperties returns the properties that say what each listener accepts: SCRAM, and the client certificates and other
// SASL mechanisms that the chart's value "properties" adds.
func (p Pod) mechanismProperties() map[string]string {
	settings := map[string]string{enabledMechanismsProperty: scramMechanism}
	for _, l := range p.listenerList() {
		// A listener with SASL uses ssl.client.auth only if it has the prefix listener.name.NAME, so repeat the value with that prefix.
		if value := p.Spec.property(l.name, clientAuth); value != "" {
			settings[ofListener(l.name, clientAuth)] = value
		}
		enabled := p.Spec.property(l.name, enabledMechanismsProperty)
		if l.name == "BROKER" { // only a setting with this listener's prefix adds mechanisms between brokers
			enabled = p.Spec.Properties[ofListener(l.name, enabledMechanismsProperty)]
		}
		if enabled == "" {
			continue
		}
		if l.name != "EXTERNAL" && !strings.Contains(enabled, scramMechanism) { // the brokers and their commands still need SCRAM
			enabled += "," + scramMechanism
		}
		settings[ofListener(l.name, enabledMechanismsProperty)] = enabled
		if strings.Contains(enabled, "OAUTHBEARER") {
			// Add what OAUTHBEARER needs, unless the user has set it. Without tokenValidator, tokens would need no signature, and
			// everybody could log in as the brokers' own user.
			defaults := map[string]string{
				"sasl.jaas.config":                   jaas.OAuthBearer + " required;",
				"sasl.server.callback.handler.class": tokenValidator,
			}
			for name, value := range defaults {
				name = ofListener(l.name, "oauthbearer."+name)
				settings[name] = cmp.Or(strings.TrimSpace(p.Spec.Properties[name]), value)
			}
		}
	}
	return settings
}

// addOwnSuperUser adds the brokers to super.users in server, the broker's properties. Each listener has its own rules that map a
// certificate to a principal, so the brokers' certificate can have several principals.
func (p Pod) addOwnSuperUser(server map[string]string) error {
	// Write the properties and load them as the broker will, to get the TLS settings of each listener.
	path := p.Dirs.ServerProperties()
	if err := writeProperties(path, server); err != nil {
		return err
	}
	settings, _, err := config.Load(path, nil)
	if err != nil {
		return err
	}
	own, err := tls.LoadX509KeyPair(p.Dirs.keyStore(), p.Dirs.keyStore()) // one file has the certificate and the key
	if err != nil {
		return err
	}
	var names []string
	for _, listener := range []string{"BROKER", "INTERNAL"} {
		const testConnection = false // only the rules for principals are needed, so skip the trial handshake
		endpoint, err := tlsconf.New(settings.Broker().TLS[listener], testConnection)
		if err != nil {
			return err
		}
		user, err := endpoint.Principal(tls.ConnectionState{PeerCertificates: []*x509.Certificate{own.Leaf}})
		if err != nil {
			return fmt.Errorf("the brokers need a user name for the certificate of tls.secret: %w", err)
		}
		// Refuse names that would make others super users too. Many certificates share the empty subject, ANONYMOUS is every
		// client without authentication, and a semicolon would split the name into two super users.
		if user.Name == "" || user.Name == "ANONYMOUS" || strings.Contains(user.Name, ";") {
			return fmt.Errorf("the certificate in the Secret of tls.secret would make %q a super user: give it a subject of its own, "+
				"such as CN=kafka", user)
		}
		names = append(names, user.String())
	}
	superUsers := strings.Join(slices.Compact(names), ";") + ";" + server["super.users"]
	server["super.users"] = strings.TrimSuffix(superUsers, ";")
	return nil
}
