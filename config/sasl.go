package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

// This file builds the SASL settings of each listener. Properties have up to three levels, and the most specific one wins. These
// variables have the parsed values of each level, with defaults:
//
//	ofBroker     <property>
//	ofListener   listener.name.<listener>.<property>
//	ofMechanism  listener.name.<listener>.<mechanism>.<property>

// SASL has the settings for authentication on one listener.
type SASL struct {
	Mechanisms    []Mechanism // sasl.enabled.mechanisms
	MaxTokenBytes int32       // sasl.server.max.receive.size: the largest packet before the end of authentication
}

// Mechanism has the settings of one SASL mechanism on one listener.
type Mechanism struct {
	Name       string        // such as "PLAIN"
	Logins     []jaas.Entry  // one login module of sasl.jaas.config, or those of a section in Java's JAAS file; never empty
	MaxSession time.Duration // connections.max.reauth.ms; 0: no limit
	OAuth      *OAuth        // for OAUTHBEARER, nil for others
	Kerberos   *Kerberos     // for GSSAPI, nil for others
}

// Mechanism returns the settings of a mechanism that the listener offers.
func (s SASL) Mechanism(name string) (m Mechanism, ok bool) {
	i := slices.IndexFunc(s.Mechanisms, func(m Mechanism) bool { return m.Name == name })
	if i < 0 {
		return Mechanism{}, false
	}
	return s.Mechanisms[i], true
}

// OwnLogin returns how this broker authenticates at the given listener of other brokers. ok is false if it
// does not authenticate there.
func (b *Broker) OwnLogin(listener string) (m Mechanism, ok bool) {
	return b.SASL[listener].Mechanism(b.InterBrokerMechanism)
}

// mechanisms are the SASL mechanisms that this broker has, with their login modules.
var mechanisms = map[string]string{
	"PLAIN":         jaas.Plain,
	"SCRAM-SHA-256": jaas.Scram,
	"SCRAM-SHA-512": jaas.Scram,
	"OAUTHBEARER":   jaas.OAuthBearer,
	"GSSAPI":        jaas.Kerberos,
}

const (
	jaasConfig            = "sasl.jaas.config"
	enabledMechanisms     = "sasl.enabled.mechanisms"
	interBrokerMechanism  = "sasl.mechanism.inter.broker.protocol"
	failedAuthDelay       = "connection.failed.authentication.delay.ms"
	clientCallbackHandler = "sasl.client.callback.handler.class"
)

func buildSASL(b *Broker, ofBroker values, given map[string]string) error {
	b.Network.FailedLoginDelay = ofBroker.millis(failedAuthDelay)
	b.SASL = map[string]SASL{}
	for _, l := range b.Listeners {
		usesSASL := l.featuresInUse()&saslListeners != 0
		if !usesSASL {
			continue
		}
		s, err := saslOf(b, l, ofBroker, given)
		if err != nil {
			return err
		}
		b.SASL[l.Name] = s
	}
	if len(b.SASL) == 0 {
		return nil
	}
	// A connection must not count as idle while the response to its failed login is delayed. A negative MaxIdle means no limit.
	if b.Network.MaxIdle >= 0 && b.Network.FailedLoginDelay >= b.Network.MaxIdle {
		return wrongValue(failedAuthDelay, ofBroker.string(failedAuthDelay),
			"less than connections.max.idle.ms, which is "+ofBroker.string("connections.max.idle.ms"))
	}
	b.InterBrokerMechanism = ofBroker.string(interBrokerMechanism)
	for _, listener := range []string{b.InterBroker, b.ControlPlane} { // the listeners at which this broker connects to others
		if _, ok := b.SASL[listener]; ok {
			if err := checkOwnAuthentication(b, listener); err != nil {
				return err
			}
		}
	}
	return nil
}

func saslOf(b *Broker, l Listener, ofBroker values, given map[string]string) (SASL, error) {
	ofListener, err := listenerValues(l, ofBroker, given)
	if err != nil {
		return SASL{}, err
	}
	s := SASL{MaxTokenBytes: ofListener.int32("sasl.server.max.receive.size")}
	names := splitNonEmpty(ofListener.string(enabledMechanisms))
	if len(names) == 0 {
		return SASL{}, wrongValue(enabledMechanisms, ofListener.string(enabledMechanisms), "at least one mechanism for listener "+l.Name)
	}
	for _, name := range names {
		if _, twice := s.Mechanism(name); twice {
			continue
		}
		if _, known := mechanisms[name]; !known {
			return SASL{}, wrongValue(enabledMechanisms, name,
				"for listener "+l.Name+" only "+strings.Join(slices.Sorted(maps.Keys(mechanisms)), ", "))
		}
		m, err := mechanismOf(b, l, name, ofListener, given)
		if err != nil {
			return SASL{}, err
		}
		s.Mechanisms = append(s.Mechanisms, m)
	}
	return s, nil
}

func mechanismOf(b *Broker, l Listener, name string, ofListener values, given map[string]string) (Mechanism, error) {
	prefix := l.ownProperty(strings.ToLower(name) + ".")
	ofMechanism, err := valuesWithPrefix(prefix, ofListener, given)
	if err != nil {
		return Mechanism{}, err
	}
	m := Mechanism{Name: name, MaxSession: max(ofMechanism.millis("connections.max.reauth.ms"), 0)}
	if err := checkClasses(name, prefix, ofListener, given); err != nil {
		return Mechanism{}, err
	}
	if m.Logins, err = loginsOf(b, l, prefix+jaasConfig, given); err != nil {
		return m, err
	}
	switch name {
	case "GSSAPI":
		logsInToBrokers := l.Name == b.InterBroker || l.Name == b.ControlPlane
		m.Kerberos, err = kerberosOf(m.Logins, ofMechanism, b.JVM, logsInToBrokers)
	case "OAUTHBEARER":
		m.OAuth, err = oauthOf(m.Logins, ofMechanism, prefix, given, b.JVM)
	}
	if err != nil {
		return m, fmt.Errorf("authentication with %s on listener %s: %w", name, l.Name, err)
	}
	return m, nil
}

// checkClasses refuses Java classes that Kafka would load for a mechanism, because this broker cannot run them.
func checkClasses(mechanism, prefix string, ofListener values, given map[string]string) error {
	for _, name := range []string{"sasl.server.callback.handler.class", "sasl.login.class", "sasl.login.callback.handler.class"} {
		if mechanism == "OAUTHBEARER" && name != "sasl.login.class" {
			continue // oauthOf checks the callback handlers, and accepts the classes whose work is built in
		}
		if class := trim(given[prefix+name]); class != "" {
			return notSupported(prefix+name, class, "remove it")
		}
	}
	if class := ofListener.string(clientCallbackHandler); class != "" {
		return notSupported(clientCallbackHandler, class, "remove it")
	}
	return nil
}

// checkOwnAuthentication checks whether this broker can authenticate at a listener of other brokers.
func checkOwnAuthentication(b *Broker, listener string) error {
	m, ok := b.OwnLogin(listener)
	if !ok {
		var offered []string
		for _, m := range b.SASL[listener].Mechanisms {
			offered = append(offered, m.Name)
		}
		return wrongValue(interBrokerMechanism, b.InterBrokerMechanism,
			"one of "+enabledMechanisms+" of listener "+listener+", which brokers use among themselves: "+strings.Join(offered, ", "))
	}
	if module := mechanisms[m.Name]; module != jaas.Plain && module != jaas.Scram {
		return nil // the other mechanisms need no user name and password
	}
	const anyClass = ""
	for _, option := range []string{"username", "password"} {
		if value, _ := jaas.Option(m.Logins, anyClass, option); value == "" {
			return errors.New("the login module for " + m.Name + " of listener " + listener +
				" needs the options username and password: this broker authenticates at other brokers with them")
		}
	}
	return nil
}

// saslWarnings returns warnings about authentication that cannot work as the user expects.
func (b *Broker) saslWarnings(given map[string]string) (warnings []string) {
	for _, l := range b.Listeners {
		s, ok := b.SASL[l.Name]
		if !ok {
			continue
		}
		if m, ok := s.Mechanism("PLAIN"); ok && !hasUsers(m) {
			warnings = append(warnings, fmt.Sprintf("nobody can authenticate with PLAIN on listener %s: "+
				"its login module %s has no option user_<name>", l.Name, jaas.Plain))
		}
		if m, ok := s.Mechanism("GSSAPI"); ok && len(m.Kerberos.Rules) == 0 {
			warnings = append(warnings, fmt.Sprintf("nobody can authenticate with GSSAPI on listener %s, because %s is empty: "+
				"remove it, or write DEFAULT", l.Name, kerberosRules))
		}
		// sasl.jaas.config works only on the level of a mechanism.
		for _, name := range []string{jaasConfig, l.ownProperty(jaasConfig)} {
			if _, ok := given[name]; ok {
				warnings = append(warnings,
					fmt.Sprintf("%s has no effect on listener %s; write %s", name, l.Name, l.ownProperty("<mechanism>."+jaasConfig)))
			}
		}
	}
	return warnings
}

// hasUsers reports whether there are users for PLAIN.
func hasUsers(m Mechanism) bool {
	for _, e := range m.Logins {
		if e.Class != jaas.Plain {
			continue
		}
		for option := range e.Options {
			if strings.HasPrefix(option, "user_") {
				return true
			}
		}
	}
	return false
}
