package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file reviews a change of ACLs before it is made, and warns of effects that its author may not expect. The worst is a
// lock-out.

// ACLChange adds and removes ACLs.
type ACLChange struct {
	Present     []ACL // all ACLs of the cluster, or those that apply to the same resources as Add and Remove
	Add, Remove []ACL // Add can include ACLs that exist already
}

// ACLReview is what a user must know before a change of ACLs.
type ACLReview struct {
	Warnings []string // warnings of a lock-out come first
	Lockout  Lockout
	Needed   []ACL // the ACLs that would prevent the lock-out; empty if a Deny causes it

	StopsBrokers     bool // some brokers lose ClusterAction
	AuthorCannotList bool // the author loses Describe on the cluster, which listing the ACLs needs
}

// Lockout says whether a change certainly stops the brokers, or leaves its author unable to undo it.
type Lockout int

// The kinds of lock-outs, from the harmless to the worst.
const (
	NoLockout Lockout = iota
	// ReversibleLockout is a lock-out that somebody can undo: the author if the brokers are locked out, and another user if the
	// author is. A command asks for confirmation only at a terminal; in a script it just makes the change.
	ReversibleLockout
	// IrreversibleLockout is a lock-out that nobody is known to be able to undo. Even a script must confirm it, with --yes.
	IrreversibleLockout
)

// Remedy returns a command that adds the needed ACLs, or "" if none are needed. The command adds them in one request, because
// the first of them alone could cause a lock-out itself.
func (r ACLReview) Remedy() string {
	if len(r.Needed) == 0 {
		return ""
	}
	var flags []string
	for _, a := range r.Needed {
		flags = append(flags, "--allow-principal "+text.ShellWord(a.Principal), "--operation "+a.Binding().Operation.String())
	}
	return "gracchus acl add --cluster " + strings.Join(lists.Distinct(flags), " ")
}

// ReviewACLs reads the present ACLs and the authorizer's settings, and reviews a change. It returns no error if it cannot read
// them, because a user may be allowed to change ACLs but not to list them.
//
// source answers these reads; pass [BootstrapFirst] to let any broker answer. Requests for all brokers go through client.
func ReviewACLs(ctx context.Context, client *kgo.Client, source kmsg.Requestor, add, remove []ACL) ACLReview {
	change := ACLChange{Add: add, Remove: remove}
	if change.concernsBrokers() {
		awaitSameClusterACLs(ctx, client, source)
	}
	var err error
	change.Present, err = aclsAround(ctx, source, slices.Concat(add, remove))
	if err == nil {
		return change.Review(ReadAuthorizer(ctx, client, source, change))
	}
	review := ACLReview{Warnings: aclMistakes(add)}
	if hasNetwork(add) {
		review.Warnings = append(review.Warnings, ignoredNetworkWarnings(brokersThatMayIgnoreNetworks(ctx, client, source))...)
	}
	if change.concernsBrokers() && !errors.Is(err, kerr.SecurityDisabled) {
		cause := explain.For(err, "", "ACLs").Error()
		review.Warnings = append(review.Warnings, "this may lock out the brokers or you; the present ACLs cannot be read: "+cause)
	}
	return review
}

func (c ACLChange) concernsBrokers() bool {
	concerns := func(a ACL) bool {
		p := a.Binding().Pattern
		return p.Type == acl.Cluster || covers(p, tieringTopic)
	}
	return slices.ContainsFunc(c.Add, concerns) || slices.ContainsFunc(c.Remove, concerns)
}

// tieringTopic is the topic that brokers with tiered storage write and read as clients.
var tieringTopic = acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: protocol.RemoteMetadataTopic}

// covers reports whether the pattern p includes a resource, which is given as a literal pattern.
func covers(p, resource acl.Pattern) bool {
	if p.Type != resource.Type {
		return false
	}
	isPrefix := p.Kind == acl.Prefixed && strings.HasPrefix(resource.Name, p.Name)
	return p == resource || p.IsWildcard() || isPrefix
}

// awaitSameClusterACLs waits briefly until all brokers that respond have the same ACLs on the cluster resource. A broker that
// has not yet applied a script's previous command could show a lock-out that does not exist, or hide a real one.
func awaitSameClusterACLs(ctx context.Context, client *kgo.Client, source kmsg.Requestor) {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	metadata, err := Brokers(ctx, source)
	if err != nil {
		return
	}
	for !haveSameClusterACLs(ctx, client, BrokerIDs(metadata)) {
		if err := async.Sleep(ctx, 50*time.Millisecond); err != nil {
			return
		}
	}
}

// haveSameClusterACLs ignores the brokers that do not respond.
func haveSameClusterACLs(ctx context.Context, client *kgo.Client, brokers []int32) bool {
	answers, errs := AskAll(brokers, func(id int32) ([]ACL, error) {
		return FindACLs(ctx, client.Broker(int(id)), []ACLFilter{applyingTo(acl.TheCluster)})
	})
	var given [][]ACL
	for i, answer := range answers {
		if errs[i] == nil {
			given = append(given, answer)
		}
	}
	distinct := slices.CompactFunc(given, func(a, b []ACL) bool { return slices.CompareFunc(a, b, compareACLs) == 0 })
	return len(distinct) <= 1
}

// aclsAround returns the present ACLs that apply to the same resources as acls, and perhaps more. It avoids reading all ACLs,
// because a script may add thousands of them one by one.
func aclsAround(ctx context.Context, from kmsg.Requestor, acls []ACL) ([]ACL, error) {
	const maxFilters = 10 // each filter needs its own request
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	patterns := map[acl.Pattern]bool{}
	for _, a := range acls {
		p := a.Binding().Pattern
		patterns[p] = true
		// If the pattern may include a resource that the brokers need, the review needs all ACLs of that resource.
		if p.Type == acl.Cluster {
			patterns[acl.TheCluster] = true
		}
		if covers(p, tieringTopic) {
			patterns[tieringTopic] = true
		}
	}
	if len(patterns) > maxFilters {
		return AllACLs(ctx, from)
	}
	var filters []ACLFilter
	for p := range patterns {
		filters = append(filters, applyingTo(p))
	}
	return FindACLs(ctx, from, filters)
}

func applyingTo(p acl.Pattern) ACLFilter {
	return ACLFilter{
		ResourceType:        kmsg.ACLResourceType(p.Type),
		ResourceName:        &p.Name,
		ResourcePatternType: kmsg.ACLResourcePatternTypeMatch,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
}
