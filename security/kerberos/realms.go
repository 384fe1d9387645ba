package kerberos

import (
	"slices"
	"strings"
)

// This file finds the realm of a service, and the path that leads there from the realm of a client.

// realmOf returns the realm of a host, or fallback if krb5.conf does not map it. For a.b.com it tries a.b.com, .b.com and .com.
func (c *conf) realmOf(host, fallback string) string {
	host = strings.ToLower(host)
	if realm, ok := c.realms[host]; ok {
		return realm
	}
	for rest := host; ; {
		dot := strings.IndexByte(rest, '.')
		if dot < 0 {
			return fallback
		}
		if realm, ok := c.realms[rest[dot:]]; ok {
			return realm
		}
		rest = rest[dot+1:]
	}
}

// realmsBetween returns the intermediate realms on the path from one realm to another. It takes them from [capaths]. Without an
// entry there, it follows the hierarchy of names, as Java does: EXAMPLE.COM is between A.EXAMPLE.COM and B.EXAMPLE.COM.
func (c *conf) realmsBetween(from, to string) []string {
	if way, ok := c.capaths[[2]string{from, to}]; ok {
		return way
	}
	up := realmAndParents(from)
	down := realmAndParents(to)
	for i, realm := range up {
		// Find the nearest realm that both lists have. The path goes up to that realm, and then down to the target.
		if j := slices.Index(down, realm); j >= 0 {
			way := slices.Clone(up[:i+1])
			for _, lower := range slices.Backward(down[:j]) {
				way = append(way, lower)
			}
			return slices.DeleteFunc(way, func(realm string) bool { return realm == from || realm == to })
		}
	}
	return nil
}

// realmAndParents returns a realm and its parents, without the top level. For A.EXAMPLE.COM these are A.EXAMPLE.COM and EXAMPLE.COM.
func realmAndParents(realm string) (all []string) {
	for strings.Contains(realm, ".") {
		all = append(all, realm)
		_, realm, _ = strings.Cut(realm, ".")
	}
	return all
}
