package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// String returns the listener as name://host:port.
func (l Listener) String() string {
	host := l.Host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return l.Name + "://" + host + ":" + strconv.Itoa(l.Port)
}

// Address returns host:port, for net.Listen.
func (l Listener) Address() string { return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)) }

// Everywhere reports whether the listener listens on all addresses of the host.
func (l Listener) Everywhere() bool {
	ip, err := netip.ParseAddr(l.Host)
	return l.Host == "" || (err == nil && ip.IsUnspecified())
}

// isLoopback reports whether the listener can be reached only from its own host.
func (l Listener) isLoopback() bool {
	ip, err := netip.ParseAddr(l.Host)
	return strings.EqualFold(l.Host, "localhost") || (err == nil && ip.IsLoopback())
}

// Endpoints returns the addresses that this broker registers, one for each advertised listener.
// Port 0 becomes the port that the listener got, and an empty host becomes hostname.
func (b *Broker) Endpoints(boundPort map[string]int, hostname string) []Listener {
	endpoints := slices.Clone(b.Advertised)
	for i := range endpoints {
		endpoints[i].Host = cmp.Or(endpoints[i].Host, hostname)
		endpoints[i].Port = cmp.Or(endpoints[i].Port, boundPort[endpoints[i].Name])
	}
	return endpoints
}

// DescribeListener returns a log line with the address that clients of a listener get. endpoint is
// one of Endpoints. surprising is true if that address is probably a mistake, which is so in two cases:
//
//   - It is an unspecified address, such as "::".
//   - It is a loopback address, although the listener is open to other hosts, and the user has not asked for that address.
func (b *Broker) DescribeListener(endpoint Listener) (sentence string, surprising bool) {
	i := slices.IndexFunc(b.Listeners, func(l Listener) bool { return l.Name == endpoint.Name })
	if i < 0 {
		return "", false
	}
	address := endpoint.Address()
	if endpoint.Everywhere() {
		return fmt.Sprintf("clients of listener %s are sent to %s, which is no address of a machine: set advertised.listeners",
			endpoint.Name, address), true
	}
	if endpoint.isLoopback() && !b.Listeners[i].isLoopback() {
		const text = "listener %s is open to other machines, but clients that come by it are sent to %s, which is their own machine"
		// A broker in a container advertises a loopback address on purpose, for the clients on the container's host.
		// The loopback address is on purpose if b.Advertised names a host. That host must come from
		// advertised.listeners, because the default is the listener's own host, which is not loopback here.
		isOnPurpose := slices.ContainsFunc(b.Advertised, func(l Listener) bool { return l.Name == endpoint.Name && l.Host != "" })
		if isOnPurpose {
			return fmt.Sprintf(text+", as advertised.listeners says", endpoint.Name, address), false
		}
		return fmt.Sprintf(text+": set advertised.listeners", endpoint.Name, address), true
	}
	return fmt.Sprintf("clients of listener %s are sent to %s", endpoint.Name, address), false
}
