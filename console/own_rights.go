package console

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// resource is something that ACLs protect.
type resource struct {
	kind acl.ResourceType
	name string
}

var (
	wholeCluster = resource{acl.Cluster, acl.ClusterName}
	anyTopic     = resource{acl.Topic, acl.Any} // at least one topic, which need not exist
	anyGroup     = resource{acl.Group, acl.Any}
)

// ownRights finds out which rights the user has, so that pages offer only the actions that can succeed. It asks the brokers
// for the "authorized operations" of a resource. Where they give none, it evaluates the ACLs of the broker in which the console runs.
type ownRights struct {
	principal protocol.Principal
	client    *kgo.Client
	ownBroker kmsg.Requestor
	acls      func() *acl.Snapshot        // nil if that broker has no authorizer
	known     map[resource]acl.Operations // a cache for one request; a value is 0 if the brokers have given none
}

// lacks reports whether the user is certainly not allowed to do something. In doubt it returns false, so the page offers the
// action, and the brokers decide when the user tries it.
func (own *ownRights) lacks(ctx context.Context, o acl.Operation, on resource) bool {
	switch on {
	case anyTopic:
		// A right on the cluster can replace that on a topic: Create on the cluster allows creating any topic.
		return own.lacksEverywhere(o, acl.Topic) && own.lacks(ctx, o, wholeCluster)
	case anyGroup:
		return own.lacksEverywhere(o, acl.Group)
	}
	allowed, asked := own.known[on]
	if !asked {
		allowed = own.authorizedOperations(ctx, on)
		own.known[on] = allowed
	}
	if allowed != 0 {
		return !allowed.Has(o)
	}
	if own.acls == nil {
		return false
	}
	return !own.mayFromSomeHost(o, acl.Pattern{Type: on.kind, Kind: acl.Literal, Name: on.name})
}

// lacksEverywhere reports whether this broker's ACLs deny an operation on all resources of a type. No Kafka request can tell that.
func (own *ownRights) lacksEverywhere(o acl.Operation, kind acl.ResourceType) bool {
	if own.acls == nil {
		return false
	}
	// It is impossible to try every name. Deciding returns each resource pattern for which the user may have different rights, so
	// it is enough to try these patterns.
	patterns := own.acls().Deciding(own.principal)
	return !slices.ContainsFunc(patterns, func(p acl.Pattern) bool {
		return p.Type == kind && own.mayFromSomeHost(o, p)
	})
}

// mayFromSomeHost reports whether this broker's ACLs allow an operation from at least one host. The console sends the user's
// requests itself, and does not know which of its own addresses the brokers see. Any host therefore counts.
func (own *ownRights) mayFromSomeHost(o acl.Operation, p acl.Pattern) bool {
	return slices.ContainsFunc(own.acls().Rights(own.principal, p), func(right acl.Right) bool {
		return slices.Contains(right.Allowed, o)
	})
}
