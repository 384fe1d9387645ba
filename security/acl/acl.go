// Package acl decides what clients may do, in the same way as Kafka's AclAuthorizer, and with the networks of Kafka 4.4.
//
// An ACL (a [Binding]) allows or denies an operation on a resource to a principal from a host. It consists of a pattern, which
// selects resources by a name or a prefix, and an entry, which has the rest. A [Snapshot] has all ACLs of the cluster and does
// not change. A [Subject] is one client, as the ACLs of one snapshot see it. All decisions are pure: package cluster/acls reads
// the ACLs from ZooKeeper and makes the snapshots.
//
// A snapshot indexes the ACLs of a resource by principal and host, and combines the operations of ACLs with the same
// principal and host into sets. A decision therefore takes only a few map lookups, whether there is one ACL or ten thousand,
// and it finds all allowed operations at once.
package acl

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Any is the name, host or user name that stands for all of them.
const Any = "*"

// ClusterName is the name of the only resource of type [Cluster].
const ClusterName = "kafka-cluster"

// Everyone is the principal of ACLs that are for all clients.
var Everyone = protocol.User(Any)

// Pattern is a set of resources of one type: one resource, all of them if the name is [Any], or
// those whose names have a prefix.
type Pattern struct {
	Type ResourceType
	Kind PatternKind // Literal or Prefixed
	Name string
}

// Entry is an ACL without its pattern.
type Entry struct {
	Principal  protocol.Principal
	Host       string // Any, an IP address as Java prints it (see [Host]), or a network such as 10.0.0.0/8
	Operation  Operation
	Permission Permission
}

// Binding is a complete ACL.
type Binding struct {
	Pattern
	Entry
}

// String describes an ACL in one line.
func (b Binding) String() string {
	return fmt.Sprintf("%v %v for %s from %s on %v %v %s", b.Permission, b.Operation, b.Principal, b.Host, b.Kind, b.Type, b.Name)
}

// DenyAllWrites returns the ACL that closes a topic for all producers, except super users.
func DenyAllWrites(topic string) Binding {
	return Binding{
		Pattern: Pattern{Type: Topic, Kind: Literal, Name: topic},
		Entry:   Entry{Principal: Everyone, Host: Any, Operation: Write, Permission: Deny},
	}
}

// Policy has the settings of the authorizer.
type Policy struct {
	SuperUsers []protocol.Principal // may do everything
	// AllowUnlisted allows everything on resources to which no ACL applies. Otherwise only super
	// users may use them.
	AllowUnlisted bool
	// IgnoreNetworks makes ACLs for networks match no client. With it, a report can show what a broker of Kafka 3.9 would decide.
	IgnoreNetworks bool
}
