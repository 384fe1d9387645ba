package console

import (
	"slices"

	"github.com/gracchus-mq/gracchus/security"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds out which rights the user has, so that pages offer only the actions that can succeed. It asks the brokers
// for the "authorized operations" of a resource. Where they give none, it evaluates the ACLs of the broker in which the console
// runs. The function r.local.acls returns these ACLs. It is nil if that broker has no authorizer.

type resource struct {
	kind acl.ResourceType
	name string
}

var (
	wholeCluster = resource{acl.Cluster, acl.ClusterName}
	anyTopic     = resource{acl.Topic, acl.Any} // at least one topic, which need not exist
	anyGroup     = resource{acl.Group, acl.Any}
)

// ownRights caches the user's authorized operations for one request. A value is 0 if the brokers have given none.
type ownRights map[resource]acl.Operations

// lacks reports whether the user is certainly not allowed to do something. In doubt it returns false, so the page offers the
// action, and the brokers decide when the user tries it.
func (r *request) lacks(o acl.Operation, on resource) bool {
	switch on {
	case anyTopic:
		// A right on the cluster can replace that on a topic: Create on the cluster allows creating any topic.
		return r.lacksEverywhere(o, acl.Topic) && r.lacks(o, wholeCluster)
	case anyGroup:
		return r.lacksEverywhere(o, acl.Group)
	}
	allowed, asked := r.rights[on]
	if !asked {
		allowed = r.authorizedOperations(on)
		r.rights[on] = allowed
	}
	if allowed != 0 {
		return !allowed.Has(o)
	}
	if r.local.acls == nil {
		return false
	}
	return !r.mayFromSomeHost(o, acl.Pattern{Type: on.kind, Kind: acl.Literal, Name: on.name})
}

// lacksEverywhere reports whether this broker's ACLs deny an operation on all resources of a type. No Kafka request can tell that.
func (r *request) lacksEverywhere(o acl.Operation, kind acl.ResourceType) bool {
	if r.local.acls == nil {
		return false
	}
	// It is impossible to try every name. Deciding returns each resource pattern for which the user may have different rights, so
	// it is enough to try these patterns.
	patterns := r.local.acls().Deciding(r.ownPrincipal())
	return !slices.ContainsFunc(patterns, func(p acl.Pattern) bool {
		return p.Type == kind && r.mayFromSomeHost(o, p)
	})
}

// mayFromSomeHost reports whether this broker's ACLs allow an operation from at least one host. The console sends the user's
// requests itself, and does not know which of its own addresses the brokers see. Any host therefore counts.
func (r *request) mayFromSomeHost(o acl.Operation, p acl.Pattern) bool {
	return slices.ContainsFunc(r.local.acls().Rights(r.ownPrincipal(), p), func(right acl.Right) bool {
		return slices.Contains(right.Allowed, o)
	})
}

func (r *request) ownPrincipal() security.Principal {
	principal, _ := security.ParsePrincipal(r.principal()) // cannot fail: the text always has a type, as in "User:alice"
	return principal
}
