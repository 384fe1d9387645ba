package acl

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// The host of an ACL can be a network, such as 10.0.0.0/8 or 2001:db8::/32 (KIP-1276). An IPv4 network has no IPv6 client, and an
// IPv6 network has no IPv4 client. That holds for 0.0.0.0/0 and ::/0 too.

// NamesNetwork reports whether a host is meant as a network. It may still be malformed.
func NamesNetwork(host string) bool { return strings.Contains(host, "/") }

// IsNetwork reports whether a host is a well-formed network.
func IsNetwork(host string) bool { return networkOf(host).IsValid() }

// IsWholeFamily reports whether a host is the network of all IPv4 addresses, or that of all IPv6 addresses.
func IsWholeFamily(host string) bool { return networkOf(host).Bits() == 0 }

// parseNetwork returns the network that a host names. Like Kafka, it ignores the bits of the address behind the prefix.
func parseNetwork(host string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(host)
	if err != nil || network.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("the host %q is no valid network; %w", host, networkAdvice(host))
	}
	return network.Masked(), nil
}

// CheckNetwork returns an error if a host is a malformed network.
func CheckNetwork(host string) error {
	if !NamesNetwork(host) {
		return nil
	}
	_, err := parseNetwork(host)
	return err
}

func networkAdvice(host string) error {
	text, _, _ := strings.Cut(host, "/")
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil || strings.Contains(host, ","):
		return errors.New("write one network such as 10.0.0.0/8 or 2001:db8::/32, without spaces, and IPv4 without leading zeros")
	case addr.Is4In6(): // a client with such an address counts as an IPv4 client, so the network would be empty
		return fmt.Errorf("write it as an IPv4 network, with the address %s and a prefix length of at most 32", addr.Unmap())
	case addr.Zone() != "":
		return errors.New("leave out the zone, because a network covers all interfaces")
	}
	return fmt.Errorf("after the slash, write a prefix length from 0 to %d, without leading zeros", addr.BitLen())
}

// networkOf returns the network that a host names. It returns the zero Prefix, which contains nothing, for any other host.
func networkOf(host string) netip.Prefix {
	if !NamesNetwork(host) {
		return netip.Prefix{}
	}
	network, _ := parseNetwork(host) // a malformed network matches no client, as in Kafka
	return network
}

// addressesOf returns the addresses that a host stands for, as a network. A client's host is one address, but a report can pass a whole
// network. For any other host, it returns the zero Prefix. A decision calls it only if it meets an ACL for a network, so other clusters
// pay nothing.
func addressesOf(host string) netip.Prefix {
	if NamesNetwork(host) {
		return networkOf(host)
	}
	addr, _ := netip.ParseAddr(host)
	addr = addr.Unmap()
	return netip.PrefixFrom(addr, addr.BitLen()) // PrefixFrom drops a zone
}

func contains(network, addresses netip.Prefix) bool {
	return network.Bits() <= addresses.Bits() && network.Contains(addresses.Addr())
}

// widen returns the network with this prefix length around the addresses. The length must not exceed theirs.
func widen(addresses netip.Prefix, length int) netip.Prefix {
	return netip.PrefixFrom(addresses.Addr(), length).Masked()
}

// networks has the effects of ACLs for networks: the operations that they allow and deny. A lookup takes one step for each distinct
// prefix length.
type networks struct {
	effects map[netip.Prefix]effect
	lengths []int
}

func (n *networks) add(network netip.Prefix, added effect) {
	e := n.effects[network]
	e.add(added)
	n.effects[network] = e
	if !slices.Contains(n.lengths, network.Bits()) {
		n.lengths = append(n.lengths, network.Bits())
	}
}

// effectOn returns the sum of the effects of all networks that contain the addresses.
func (n *networks) effectOn(addresses netip.Prefix) (e effect) {
	for _, length := range n.lengths {
		if length <= addresses.Bits() {
			e.add(n.effects[widen(addresses, length)])
		}
	}
	return e
}
