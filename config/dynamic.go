package config

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// This file decides which properties can change while the broker runs, as Kafka 3.9 does.

// reason is why a property of a dynamic configuration does not take effect. For a refusal, its text is the
// beginning of Kafka's error message. The names of the properties follow that text.
type reason string

// The reasons for which a property is refused.
const (
	notDynamic          reason = "Cannot update these configs dynamically"
	needsListenerPrefix reason = "These security configs can be dynamically updated only per-listener using the listener prefix"
	needsBroker         reason = "Cannot update these configs at default cluster level, broker id must be specified"
)

// frozenByListener is the reason for most properties of an open listener. Unlike the others, it does not refuse the new value, but
// only delays it until the listener is opened again.
const frozenByListener reason = "frozen"

// frozenFormat is Kafka's text for a frozen property. It takes the listener's name.
const frozenFormat = "Configs cannot be updated dynamically for existing listener ListenerName(%s), " +
	"restart broker or create a new listener for update"

// dynamicError says why one property of a dynamic configuration does not take effect.
type dynamicError struct {
	reason   reason
	name     string
	listener string // only with frozenByListener
	cause    error  // optional
}

func (e *dynamicError) Unwrap() error { return e.cause }

func (e *dynamicError) Error() string {
	if e.reason == frozenByListener {
		return fmt.Sprintf(frozenFormat, e.listener) + ": " + e.name
	}
	return string(e.reason) + ": " + e.name
}

// checkDynamic returns an error if a property's value in a dynamic layer cannot take effect. forOneBroker
// says whether the layer is for one broker or for all.
func (l *layers) checkDynamic(name, value string, forOneBroker bool) error {
	if afterListener, ok := listenerOverride(name); ok {
		return l.checkForListener(name, afterListener, value, forOneBroker)
	}
	if ruleconfig.IsSetting(name) && forOneBroker {
		return errRuleIsForAll(name)
	}
	p := brokerTable.byName[name]
	isReadOnly := p != nil && p.mode == readOnly
	if p == nil {
		// Some properties exist only in a dynamic configuration. Their table sets no modes, and they are never read-only.
		p = dynamicOnly.byName[name]
	}
	switch {
	case p == nil && l.changesStaticPluginProperty(name, value): // the plugins for tiered storage read only server.properties
		return &dynamicError{reason: notDynamic, name: name, cause: remoteconfig.ErrOnlyInFile}
	case p == nil:
		return nil // like Kafka, keep unknown properties
	case slices.Contains(tlsStoreProperties, name): // of a key store or trust store
		return &dynamicError{reason: needsListenerPrefix, name: name}
	case p.mode == perBroker && !forOneBroker:
		return &dynamicError{reason: needsBroker, name: name}
	case isReadOnly:
		return &dynamicError{reason: notDynamic, name: name}
	}
	if _, invalid := p.parse(value); invalid != nil {
		return invalid
	}
	return nil
}

// checkForListener is checkDynamic for a property of one listener. name is listener.name.<listener>.<afterListener>.
func (l *layers) checkForListener(name, afterListener, value string, forOneBroker bool) error {
	if !forOneBroker && !slices.Contains(listenerLimits, afterListener) {
		return &dynamicError{reason: needsBroker, name: name}
	}
	withoutMechanism := baseProperty(name) // for example, sasl.jaas.config if afterListener is plain.sasl.jaas.config
	p := brokerTable.byName[withoutMechanism]
	if p == nil {
		return nil
	}
	if _, invalid := p.parse(value); invalid != nil {
		if p.kind == kindPassword {
			invalid.shown = hidden
		}
		return invalid
	}
	if p.name == jaasConfig {
		if _, err := parseLogin(name, value); err != nil {
			return err
		}
	}
	if listener, isFrozen := l.frozenBy(name); isFrozen && l.effective[name] != value {
		return &dynamicError{reason: frozenByListener, name: name, listener: listener.Name}
	}
	return nil
}
