package server

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// Rights declares which operations the handler of a route may check against the ACLs. It grants nothing to a client. It is indexed by
// the type of resource, of which acl.User is the last.
type Rights [acl.User + 1]acl.Operations

// Verdict says for each resource of a request whether the operation is allowed. A nil Verdict allows all.
type Verdict []bool

// Allows reports whether the i-th resource is allowed.
func (v Verdict) Allows(i int) bool { return v == nil || v[i] }

// Allowed returns the names of the resources that are allowed. names must be the list that the verdict was made for.
func (v Verdict) Allowed(names []string) []string {
	if v == nil {
		return names
	}
	allowed := make([]string, 0, len(names))
	for i, name := range names {
		if v[i] {
			allowed = append(allowed, name)
		}
	}
	return allowed
}

// Authorize decides whether the sender may do op with each of the named resources. All decisions
// for a request are made with the same ACLs. The decisions go to the audit log.
//
// The route's Rights must list the operation. Otherwise Authorize panics, which closes the connection.
func (r *Request) Authorize(op acl.Operation, t acl.ResourceType, names ...string) Verdict {
	v := r.Filter(op, t, names...)
	if r.conn.srv.cfg.Audit == nil || r.Listener.Internal {
		return v
	}
	for i, name := range names {
		r.Audit(v.Allows(i), op, t, name)
	}
	return v
}

// Filter is Authorize without the audit log. It is for responses that leave out what the sender may
// not see, and for checks in which any one of several rights is enough.
func (r *Request) Filter(op acl.Operation, t acl.ResourceType, names ...string) (v Verdict) {
	for i, name := range names {
		if r.Allows(op, t, name) {
			continue
		}
		if v == nil { // the first denial; a request without any allocates nothing
			v = make(Verdict, len(names))
			for j := range v {
				v[j] = true
			}
		}
		v[i] = false
	}
	return v
}

// Allows is Filter for one resource.
func (r *Request) Allows(op acl.Operation, t acl.ResourceType, name string) bool {
	r.checkRight(op, t)
	return r.conn.peer.decideAccess(op, t, name)
}

// checkRight panics if the route's Rights lack the operation, which is a programming error. This keeps those lists complete.
func (r *Request) checkRight(op acl.Operation, t acl.ResourceType) {
	if !r.route.Rights[t].Has(op) {
		panic(fmt.Sprintf("the route of %s does not name the right %v on %v", r.Header.Key, op, t))
	}
}

// AuthorizeCluster is Authorize for an operation on the cluster.
func (r *Request) AuthorizeCluster(op acl.Operation) bool {
	return r.Authorize(op, acl.Cluster, acl.ClusterName).Allows(0)
}

// AllowsCluster is Allows for an operation on the cluster.
func (r *Request) AllowsCluster(op acl.Operation) bool {
	return r.Allows(op, acl.Cluster, acl.ClusterName)
}

// AuthorizeSome reports whether the sender may do op with at least one resource of a type, existing or not.
func (r *Request) AuthorizeSome(op acl.Operation, t acl.ResourceType) bool {
	r.checkRight(op, t)
	allowed := r.Subject().AllowsSome(op, t)
	r.Audit(allowed, op, t, acl.Any)
	return allowed
}

// Operations returns the authorized operations of a resource as the bit field that responses use.
func (r *Request) Operations(t acl.ResourceType, name string) int32 {
	return int32(r.conn.peer.rights.Allowed(t, name).Supported(t)) // Supported keeps the operations that exist for this type of resource
}

// GroupOperations is like Operations, for a group in the responses that are newer than Kafka 3.9. These responses also
// list the operations on the group's settings.
func (r *Request) GroupOperations(name string) int32 {
	allowed := r.conn.peer.rights.Allowed(acl.Group, name)
	return int32(allowed.Supported(acl.Group) | allowed&acl.SetOf(acl.DescribeConfigs, acl.AlterConfigs))
}

// Restricted reports whether ACLs decide what the sender may do.
func (r *Request) Restricted() bool { return r.conn.srv.cfg.ACLs != nil && !r.Listener.Internal }

// Subject returns the sender together with the ACLs of this request. Any goroutine may use it, for example while the request waits.
func (r *Request) Subject() acl.Subject { return r.conn.peer.rights.Subject() }

// Audit adds a decision to the audit log.
func (r *Request) Audit(allowed bool, op acl.Operation, t acl.ResourceType, name string) {
	if log := r.conn.srv.cfg.Audit; log.Wants(allowed) {
		log.Record(&audit.Event{
			Allowed:   allowed,
			Principal: r.Principal,
			Host:      r.ClientHost,
			Listener:  r.Listener.Name,
			Operation: op,
			Type:      t,
			Name:      name,
			API:       r.Header.Key,
			ClientID:  r.Header.ClientID,
		})
	}
}

// IsAuditEnabledFor reports whether the audit log records allowed operations (if allowed is true) or denied ones (if it is false).
func (r *Request) IsAuditEnabledFor(allowed bool) bool { return r.conn.srv.cfg.Audit.Wants(allowed) }

// updateRights makes later decisions use the current ACLs and principal. p.rights caches these decisions for the client.
func (p *peer) updateRights() {
	if p.srv.cfg.ACLs != nil && !p.listener.Internal {
		p.rights.Use(p.srv.cfg.ACLs(), p.principal, p.aclHost)
	}
}

// decideAccess reports whether the client may do op with one resource. On listeners for clients, an ACL or super.users has to
// allow ClusterAction. allow.everyone.if.no.acl.found is not enough there, because with ClusterAction a client can change
// the whole cluster.
func (p *peer) decideAccess(op acl.Operation, t acl.ResourceType, name string) bool {
	if op == acl.ClusterAction && !p.listener.InterBroker && p.srv.cfg.ACLs != nil {
		explicitlyAllowed := p.rights.Subject().ExplicitlyAllowed(t, name) // ignores allow.everyone.if.no.acl.found
		return explicitlyAllowed.Has(op)
	}
	return p.rights.Allowed(t, name).Has(op)
}
