package imageenv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// This file sets ssl.client.auth from the variables of Bitnami's Kafka image.

const clientAuthProperty = "ssl.client.auth"

// addClientAuth decides which listeners ask for client certificates. In Bitnami's image, they do by default.
func (c *Container) addClientAuth() error {
	listeners := c.Properties.tlsListeners()
	if err := c.addPerListenerClientAuth(listeners); err != nil {
		return err
	}
	return c.addGeneralClientAuth(listeners)
}

func (props propertyMap) tlsListeners() []listener {
	return slices.DeleteFunc(props.listeners(), func(l listener) bool { return !l.hasTLS() })
}

// listenerClientAuth matches the variables that set clientAuthProperty for one listener: KAFKA_TLS_<LISTENER>_CLIENT_AUTH, with the
// listener's name as the submatch, and KAFKA_TLS_INTER_BROKER_AUTH, with an empty submatch.
var listenerClientAuth = lazyregexp.New(`^KAFKA_TLS_(?:(\w+)_CLIENT_AUTH|INTER_BROKER_AUTH)$`)

// addPerListenerClientAuth applies the variables for single listeners. It skips those for a listener of a KRaft controller.
func (c *Container) addPerListenerClientAuth(listeners []listener) error {
	for _, variable := range slices.Sorted(maps.Keys(c.env)) {
		m := listenerClientAuth().FindStringSubmatch(variable)
		if m == nil || c.env[variable] == "" || slices.Contains(c.Properties.controllerNames(), m[1]) {
			continue
		}
		value, err := c.env.choice(variable, "required", "requested", "none")
		if err != nil {
			return err
		}
		name := cmp.Or(m[1], c.Properties.interBroker()) // an empty submatch stands for the inter-broker listener
		i := slices.IndexFunc(listeners, func(l listener) bool { return l.name == name })
		if i < 0 {
			if value == "required" {
				return fmt.Errorf("%s=required, but there is no listener %s with TLS: give it the protocol SSL or SASL_SSL, "+
					"or remove the variable", variable, name)
			}
			continue
		}
		if err := c.setForVariable(variable, listeners[i].property(clientAuthProperty), value); err != nil {
			return err
		}
	}
	return nil
}

// addGeneralClientAuth applies the variable for all listeners, or its default. listeners are those with TLS.
func (c *Container) addGeneralClientAuth(listeners []listener) error {
	const general = "KAFKA_TLS_CLIENT_AUTH"
	value, err := c.env.choice(general, "required", "requested", "none") // the first is the default
	if err != nil {
		return err
	}
	if len(listeners) == 0 {
		if c.env[general] == "required" {
			return fmt.Errorf("%s=required, but no listener uses TLS: give one the protocol SSL or SASL_SSL, or remove the variable",
				general)
		}
		return nil
	}
	if c.env[general] == "" {
		if c.takesDefaultClientAuth() {
			c.Properties.fill(clientAuthProperty, value)
		}
		return nil
	}
	for _, l := range listeners {
		// Kafka applies ssl.client.auth only to listeners without SASL. A listener with SASL needs a property of its own.
		if own := l.property(clientAuthProperty); l.hasSASL() && value == "required" && !c.Properties.has(own) {
			c.Properties[own] = value
			c.Note("listener %s requires client certificates besides SASL, because %s=required. "+
				"KAFKA_TLS_%[1]s_CLIENT_AUTH=none switches that off", l.name, general)
		}
	}
	return c.setForVariable(general, clientAuthProperty, value)
}

// takesDefaultClientAuth reports whether Bitnami's default for clientAuthProperty applies. It does not if the operator has mounted a whole
// server.properties, or has set up TLS for another image: with that image's variables, and without Bitnami's folder certs.
func (c *Container) takesDefaultClientAuth() bool {
	if c.mountedPropertiesFile != "" {
		return false
	}
	// KAFKA_SSL_KEYSTORE_* are variables of other images.
	hasForeignVariable := slices.ContainsFunc(slices.Collect(maps.Values(c.sources)), func(variable string) bool {
		return strings.HasPrefix(variable, "KAFKA_SSL_KEYSTORE_")
	})
	hasBitnamiCertificates := c.mounted("certs") != ""
	isForOtherImage := hasForeignVariable && !hasBitnamiCertificates
	return !isForOtherImage
}
