package zkserver

import (
	"crypto/sha1"
	"encoding/base64"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// identity is a proven identity of a connection: its address (scheme ip), a user with a password
// (scheme digest), or a user who has authenticated (scheme sasl).
type identity struct {
	scheme, id string
}

const maxIdentities = 32

// openACL allows everything to everybody. Nearly all nodes have it, and share this slice.
var openACL = zkproto.WorldACL(zkproto.PermAll)

// internACL returns a pointer to acl. All nodes with the open ACL get the same pointer, which saves memory.
func internACL(acl []zkproto.ACL) *[]zkproto.ACL {
	if slices.Equal(acl, openACL) {
		return &openACL
	}
	return new(acl)
}

// addressIdentity returns a list with the ip identity of a connection, or an empty list if it is no TCP connection. The scheme
// ip supports only IPv4 here, so an address such as ::ffff:10.0.0.1 is unmapped to 10.0.0.1.
func addressIdentity(a net.Addr) []identity {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return nil
	}
	return []identity{{"ip", tcp.AddrPort().Addr().Unmap().String()}}
}

// digestIdentity returns the identity for "user:password". ZooKeeper uses SHA-1 for it, and
// the ACLs of existing nodes contain these hashes.
func digestIdentity(credentials []byte) identity {
	s := strings.ToValidUTF8(string(credentials), "\uFFFD") // ZooKeeper hashes a Java string, in which invalid bytes are replaced
	user, _, _ := strings.Cut(s, ":")
	sum := sha1.Sum([]byte(s))
	return identity{"digest", user + ":" + base64.StdEncoding.EncodeToString(sum[:])}
}

// fixACL returns the ACL to store for one that a client has sent. It removes duplicates and
// replaces the scheme auth by the client's identities. It returns ErrInvalidACL if the list
// is empty, or has an entry that this server does not support. The scheme sasl is supported only if the server has SASL configured.
func (l *loop) fixACL(given []zkproto.ACL, identities []identity) ([]zkproto.ACL, error) {
	var out []zkproto.ACL
	seen := make(map[zkproto.ACL]struct{}, len(given))
	for _, a := range given {
		if _, dup := seen[a]; dup {
			continue
		}
		seen[a] = struct{}{}
		switch {
		case a.Scheme == "auth":
			entries := aclOfAuthenticated(identities, a.Perms)
			if len(entries) == 0 { // the client has not authenticated, so auth would stand for nobody
				return nil, zkproto.ErrInvalidACL
			}
			out = append(out, entries...)
		case l.supportsACL(a):
			out = append(out, a)
		default:
			return nil, zkproto.ErrInvalidACL
		}
	}
	if len(out) == 0 {
		return nil, zkproto.ErrInvalidACL
	}
	return out, nil
}

// aclOfAuthenticated returns an entry with perms for each authenticated identity. An address does not count as one.
func aclOfAuthenticated(identities []identity, perms int32) (acl []zkproto.ACL) {
	for _, who := range identities {
		if who.scheme != "ip" {
			acl = append(acl, zkproto.ACL{Perms: perms, Scheme: who.scheme, ID: who.id})
		}
	}
	return acl
}

func (l *loop) supportsACL(a zkproto.ACL) bool {
	switch a.Scheme {
	case "world":
		return a.ID == "anyone"
	case "digest":
		_, hash, ok := strings.Cut(a.ID, ":") // the id must be "user:hash"
		return ok && hash != "" && !strings.Contains(hash, ":")
	case "sasl":
		return l.cfg.SASL != nil && a.ID != ""
	case "ip":
		_, ok := parseIPRange(a.ID)
		return ok
	}
	return false
}

// parseIPRange reads an IPv4 address with an optional prefix length ("/24").
func parseIPRange(s string) (netip.Prefix, bool) {
	if !strings.Contains(s, "/") {
		s += "/32"
	}
	p, err := netip.ParsePrefix(s)
	return p, err == nil && p.Addr().Is4()
}

// permitted reports whether acl grants at least one of the permissions in perm.
func permitted(acl []zkproto.ACL, perm int32, identities []identity) bool {
	for _, a := range acl {
		if a.Perms&perm == 0 {
			continue
		}
		if a.Scheme == "world" && a.ID == "anyone" {
			return true
		}
		for _, w := range identities {
			if w.scheme != a.Scheme {
				continue
			}
			switch a.Scheme {
			case "digest", "sasl":
				if w.id == a.ID {
					return true
				}
			case "ip":
				addr, err := netip.ParseAddr(w.id)
				if p, ok := parseIPRange(a.ID); ok && err == nil && p.Contains(addr) {
					return true
				}
			}
		}
	}
	return len(acl) == 0 // as in ZooKeeper, an empty ACL allows everything
}

// hideDigests replaces the password hashes, for clients that are not allowed to change the ACL.
func hideDigests(acl []zkproto.ACL) []zkproto.ACL {
	out := slices.Clone(acl)
	for i, a := range out {
		if user, _, ok := strings.Cut(a.ID, ":"); ok && a.Scheme == "digest" {
			out[i].ID = user + ":x"
		}
	}
	return out
}
