package imageenv

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// This file reads the listeners from a container's properties, and derives missing ones as the start scripts of Kafka's container
// images (Apache's, Confluent's, Bitnami's and wurstmeister's) do.

const (
	protocolMapProperty = "listener.security.protocol.map"
	listenerPrefix      = "listener.name." // the prefix of a property that applies to one listener
)

// listener is a listener for clients or brokers. This package does not report malformed listeners, because package config checks
// the settings later.
type listener struct{ name, protocol string }

func (l listener) hasTLS() bool  { return strings.HasSuffix(l.protocol, "SSL") }
func (l listener) hasSASL() bool { return strings.HasPrefix(l.protocol, "SASL") }

// property returns the name of a property for this listener alone.
func (l listener) property(name string) string {
	return listenerPrefix + strings.ToLower(l.name) + "." + name
}

// protocols returns the security protocols by the names of listeners.
func (props propertyMap) protocols() map[string]string {
	all := map[string]string{}
	text := cmp.Or(props.value(protocolMapProperty), "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL")
	for _, item := range splitAtAny(strings.ToUpper(text), ",") {
		name, protocol, _ := strings.Cut(item, ":")
		all[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	return all
}

// controllerNames returns the names of the listeners for KRaft's controllers.
func (props propertyMap) controllerNames() []string {
	return splitList(strings.ToUpper(props.value("controller.listener.names")))
}

// listeners returns the listeners without those of KRaft's controllers.
func (props propertyMap) listeners() (all []listener) {
	protocols := props.protocols()
	for _, item := range splitList(strings.ToUpper(cmp.Or(props.value("listeners"), "PLAINTEXT://:9092"))) {
		if name, _, _ := strings.Cut(item, "://"); !slices.Contains(props.controllerNames(), name) {
			all = append(all, listener{name, protocols[name]})
		}
	}
	return all
}

// interBroker returns the name of the listener that brokers use among themselves.
func (props propertyMap) interBroker() string {
	return strings.ToUpper(cmp.Or(props.value("inter.broker.listener.name"), props.value("security.inter.broker.protocol"), "PLAINTEXT"))
}

// addListeners derives the property listeners if the variables give only advertised.listeners. The broker then listens on all
// interfaces, at the advertised ports: INTERNAL://kafka:29092 gives INTERNAL://:29092.
func (c *Container) addListeners() error {
	c.addOldAddresses()
	advertised := c.Properties.value("advertised.listeners")
	variable := c.sources["advertised.listeners"]
	if variable == "" { // there is nothing to derive the listeners from
		return nil
	}
	if c.sources["listeners"] != "" { // a variable gives the listeners already
		return nil
	}
	if c.mountedPropertiesFile != "" { // a server.properties is mounted at one of Bitnami's paths, so the variables give no listeners
		return nil
	}
	isBitnamiVariable := strings.HasPrefix(variable, "KAFKA_CFG_")
	isOnlyPlaintext := strings.HasPrefix(advertised, "PLAINTEXT://") && !strings.Contains(advertised, ",")
	if isBitnamiVariable && isOnlyPlaintext {
		// Bitnami's image listens on Kafka's default port, whichever port is advertised.
		c.Properties.fill("listeners", "PLAINTEXT://:9092")
		return nil
	}
	var listeners []string
	for _, item := range splitList(advertised) {
		name, address, _ := strings.Cut(item, "://")
		port := address[strings.LastIndex(address, ":")+1:]
		listeners = append(listeners, name+"://:"+port)
	}
	c.Properties["listeners"] = strings.Join(listeners, ",")
	return nil
}

// addOldAddresses converts the host and port properties of old Kafka releases to listeners and advertised.listeners. Users of
// wurstmeister's image still set them. They are not converted for Bitnami's image, or if advertised.listeners is set.
func (c *Container) addOldAddresses() {
	old := []string{"host.name", "port", "advertised.host.name", "advertised.port"}
	hasValue := func(property string) bool { return c.Properties.value(property) != "" }
	if c.replacesBitnami || c.Properties.has("advertised.listeners") || !slices.ContainsFunc(old, hasValue) {
		return
	}
	if c.Properties.has("listeners") && !hasValue("advertised.host.name") && !hasValue("advertised.port") {
		return // only host.name or port is given, and listeners takes their place
	}
	host := c.Properties.value("host.name")
	port := cmp.Or(c.Properties.value("port"), "9092")
	c.Properties.fill("listeners", "PLAINTEXT://"+net.JoinHostPort(host, port))
	advertisedHost := cmp.Or(c.Properties.value("advertised.host.name"), host)
	advertisedPort := cmp.Or(c.Properties.value("advertised.port"), port)
	c.Properties["advertised.listeners"] = "PLAINTEXT://" + net.JoinHostPort(advertisedHost, advertisedPort)
	maps.DeleteFunc(c.Properties, func(property, _ string) bool { return slices.Contains(old, property) })
	// The old properties show that wurstmeister's image is being replaced. That image starts from Kafka's sample
	// server.properties, so the sample's values become defaults, such as one replica for the internal topics.
	c.sampleDefaults = true
}
