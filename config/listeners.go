package config

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file parses and checks the properties about listeners. withKafkasWords adds to an error the text with which Kafka refuses the
// same value.

// listenerPattern matches name://host:port, and captures these three parts. The host may be empty, or in brackets for IPv6.
var listenerPattern = regexp.MustCompile(`^(.*)://\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)$`)

const listenerForm = "name://host:port, comma-separated, such as PLAINTEXT://127.0.0.1:9092"

var securityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

func buildListeners(b *Broker, v values, given map[string]string) error {
	protocols, err := protocolMap(v.string("listener.security.protocol.map"))
	if err != nil {
		return err
	}
	if b.Listeners, err = parseListeners("listeners", v.string("listeners"), protocols); err != nil {
		return err
	}
	if len(b.Listeners) == 0 {
		return withKafkasWords(wrongValue("listeners", v.string("listeners"), "at least one "+listenerForm), noListeners)
	}
	if err := checkPorts(v.string("listeners"), b.Listeners); err != nil {
		return err
	}
	if err := setAdvertised(b, v, protocols); err != nil {
		return err
	}
	if b.InterBroker, err = interBrokerListener(b, v, given, protocols); err != nil {
		return err
	}
	return setControlPlane(b, v)
}

func setAdvertised(b *Broker, v values, protocols map[string]string) (err error) {
	b.Advertised = b.Listeners    // the default, unless advertised.listeners is set
	advertisedFrom := "listeners" // the property that b.Advertised comes from, for errors
	if text, ok := v.lookup("advertised.listeners"); ok {
		advertisedFrom = "advertised.listeners"
		if b.Advertised, err = parseListeners(advertisedFrom, text, protocols); err != nil {
			return err
		}
		if len(b.Advertised) == 0 {
			return withKafkasWords(wrongValue(advertisedFrom, text, "at least one "+listenerForm), noListeners)
		}
	}
	for _, a := range b.Advertised {
		if !slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Name == a.Name }) {
			err := wrongValue("advertised.listeners", a.String(), "only listener names that listeners has: "+names(b.Listeners))
			return withKafkasWords(err,
				"requirement failed: advertised.listeners listener names must be equal to or a subset of the ones "+
					"defined in listeners. Found %s. The valid options based on the current configuration are %s",
				withoutSpaces(names(b.Advertised)), withoutSpaces(names(b.Listeners)))
		}
		if a.Host == "0.0.0.0" {
			err := wrongValue(advertisedFrom, a.String(), "a host that others can reach: 0.0.0.0 cannot be advertised; "+
				"set advertised.listeners, or leave the host empty to advertise this machine's name")
			return withKafkasWords(err,
				"requirement failed: advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address.")
		}
	}
	return nil
}

func setControlPlane(b *Broker, v values) error {
	const property = "control.plane.listener.name"
	name, isSet := v.lookup(property)
	if !isSet {
		return nil
	}
	b.ControlPlane = strings.ToUpper(name)
	if !slices.ContainsFunc(b.Advertised, func(l Listener) bool { return l.Name == b.ControlPlane }) {
		return wrongValue(property, name, "one of the advertised listeners: "+names(b.Advertised))
	}
	if b.ControlPlane == b.InterBroker {
		return wrongValue(property, name, "another listener than the one between brokers, which is "+b.InterBroker)
	}
	return nil
}

// interBrokerListener returns the name of the listener that brokers use between them. That is inter.broker.listener.name, or else
// the listener that is named like the protocol in security.inter.broker.protocol. Only one of the two may be set.
func interBrokerListener(b *Broker, v values, given map[string]string, protocols map[string]string) (string, error) {
	property := "security.inter.broker.protocol" // the property that the name comes from, for errors
	name := v.string("security.inter.broker.protocol")
	if text, ok := v.lookup("inter.broker.listener.name"); ok {
		if protocol, both := given[property]; both {
			return "", wrongValue(property, protocol, "nothing when inter.broker.listener.name is set too")
		}
		property = "inter.broker.listener.name"
		name = text
		if _, known := protocols[strings.ToUpper(name)]; !known {
			return "", wrongValue(property, name, "a name that listener.security.protocol.map has")
		}
	}
	listener := strings.ToUpper(name)
	if !slices.ContainsFunc(b.Advertised, func(l Listener) bool { return l.Name == listener }) {
		accepted := "one of the advertised listeners: " + names(b.Advertised)
		if property == "security.inter.broker.protocol" {
			accepted = "a protocol that is also the name of an advertised listener (" +
				names(b.Advertised) + "); otherwise set inter.broker.listener.name to one of them"
		}
		return "", withKafkasWords(wrongValue(property, name, accepted),
			"requirement failed: inter.broker.listener.name must be a listener name defined in advertised.listeners. "+
				"The valid options based on currently configured listeners are %s", withoutSpaces(names(b.Advertised)))
	}
	return listener, nil
}

// protocolMap parses NAME:PROTOCOL, comma-separated.
func protocolMap(text string) (map[string]string, error) {
	const property = "listener.security.protocol.map"
	protocols := map[string]string{}
	for _, item := range splitNonEmpty(text) {
		colon := strings.LastIndex(item, ":")
		if colon < 0 {
			return nil, missingColon(property, item, "NAME:PROTOCOL, comma-separated")
		}
		name := strings.ToUpper(trim(item[:colon]))
		protocol := strings.ToUpper(trim(item[colon+1:]))
		if !slices.Contains(securityProtocols, protocol) {
			err := wrongValue(property, item, "the protocols "+strings.Join(securityProtocols, ", "))
			return nil, withKafkasWords(err, "Invalid security protocol `%s` defined in %s", protocol, property)
		}
		protocols[name] = protocol
	}
	return protocols, nil
}

// parseListeners parses the text of a property that lists listeners. protocols has the security protocol of each listener name.
func parseListeners(property, text string, protocols map[string]string) ([]Listener, error) {
	var listeners []Listener
	for _, item := range splitNonEmpty(text) {
		m := listenerPattern.FindStringSubmatch(item)
		if m == nil {
			err := wrongValue(property, item, listenerForm)
			return nil, withKafkasWords(err,
				"Error creating broker listeners from '%s': Unable to parse %s to a broker endpoint", text, item)
		}
		l := Listener{Name: strings.ToUpper(m[1]), Host: m[2]}
		port, err := strconv.ParseUint(m[3], 10, 16)
		if err != nil {
			return nil, wrongValue(property, item, "ports from 0 to 65535")
		}
		l.Port = int(port)
		protocol, known := protocols[l.Name]
		if !known {
			return nil, withKafkasWords(wrongValue(property, item, "names that listener.security.protocol.map gives a protocol"),
				"Error creating broker listeners from '%s': No security protocol defined for listener %s", text, l.Name)
		}
		l.SecurityProtocol = protocol
		if slices.ContainsFunc(listeners, func(other Listener) bool { return other.Name == l.Name }) {
			err := wrongValue(property, text, "every listener name once; "+l.Name+" is there twice")
			return nil, withKafkasWords(err, "requirement failed: Each listener must have a different name, listeners: %s", text)
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// checkPorts returns an error if two listeners have the same port, unless one has an IPv4 and the
// other an IPv6 address. It ignores port 0, which stands for any free port. text is the property's value, for the error.
func checkPorts(text string, listeners []Listener) error {
	byPort := map[int][]Listener{}
	for _, l := range listeners {
		if l.Port != 0 {
			byPort[l.Port] = append(byPort[l.Port], l)
		}
	}
	for _, same := range byPort {
		if len(same) == 1 {
			continue
		}
		if len(same) == 2 && areIPv4AndIPv6(same[0].Host, same[1].Host) {
			continue
		}
		err := wrongValue("listeners", text,
			"a port of its own for each listener; two may share one only if one has an IPv4 and the other an IPv6 address")
		return withKafkasWords(err,
			"requirement failed: If you have two listeners on the same port then one needs to be IPv4 and the other IPv6, "+
				"listeners: %s, port: %d", text, same[0].Port)
	}
	return nil
}

// areIPv4AndIPv6 reports whether one host is an IPv4 address and the other an IPv6 address.
func areIPv4AndIPv6(a, b string) bool {
	familyA := addressFamily(a)
	familyB := addressFamily(b)
	return familyA != 0 && familyB != 0 && familyA != familyB
}

// addressFamily returns 4 or 6, or 0 if host is not an IP address.
func addressFamily(host string) int {
	ip, err := netip.ParseAddr(host)
	switch {
	case err != nil:
		return 0
	case ip.Is4():
		return 4
	}
	return 6
}

// noListeners is Kafka's error text.
const noListeners = "requirement failed: There must be at least one broker advertised listener."

// withoutSpaces removes the spaces after the commas of a list, because Kafka's texts have none.
func withoutSpaces(list string) string { return strings.ReplaceAll(list, ", ", ",") }

func names(listeners []Listener) string {
	var all []string
	for _, l := range listeners {
		all = append(all, l.Name)
	}
	return strings.Join(all, ", ")
}
