package admin

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Lockout says whether a change certainly stops the brokers, or takes the right to undo it from its author.
type Lockout int

// The kinds of lock-outs, from the harmless to the worst.
const (
	NoLockout Lockout = iota
	// PlannedLockout can be undone, so a script may go on. If the brokers are locked out, the author can undo it. If the author
	// is locked out, another user can.
	PlannedLockout
	// AccidentalLockout is any other. It needs the user's agreement.
	AccidentalLockout
)

// Remedy returns a command that adds the needed ACLs in one request, or "" if none are needed. One after the other, the first
// could be a lock-out itself.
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

// reviewLockouts looks at the rights that the brokers and the administrators need.
func (r *aclReviewer) reviewLockouts() {
	brokers := r.losers(r.Brokers.clients(), acl.TheCluster, acl.ClusterAction)
	r.reviewBrokers(brokers)
	if r.Known {
		r.reviewAuthor()
	}
	if r.before.IsOpen(acl.TheCluster) && !r.after.IsOpen(acl.TheCluster) {
		r.warnOfUnknownLosers()
	}
	others := lists.Without(r.namedLosers(acl.ClusterAction), principalsOf(brokers))
	r.warnOf("the change takes ClusterAction on the cluster from %s; a broker with such a principal stops replicating", others)
	if !r.Known {
		r.warnOf("the change takes Alter on the cluster from %s; if that is you, only another administrator can undo it", r.namedLosers(acl.Alter))
	}
	if r.Brokers.Tiered && !r.Brokers.Alone {
		r.warnOf("this stops tiered storage: the brokers are %s, and need Read and Write on topic "+tieringTopic.Name,
			principalsOf(r.losers(r.Brokers.clients(), tieringTopic, acl.Read, acl.Write)))
	}
}

func (b BrokerLogins) clients() (all []accessstatus.Client) {
	for _, login := range b.Logins {
		all = append(all, login.Client)
	}
	return all
}

// reviewBrokers warns of the brokers that lose ClusterAction.
func (r *aclReviewer) reviewBrokers(losers []accessstatus.Client) {
	if len(losers) == 0 {
		return
	}
	names := text.List(principalsOf(losers), maxWarningNames)
	if r.Brokers.Alone {
		r.warn("no other broker can work with this one, because %s loses ClusterAction on the cluster", names)
		return
	}
	r.StopsBrokers = true
	remedy := r.remedy(losers, acl.ClusterAction)
	r.warn("this locks out the brokers: %s loses ClusterAction on the cluster, so replication and writes stop; %s", names, remedy)
	r.lockOut(allowed(r.after, r.Author, acl.TheCluster).Has(acl.Alter))
}

// reviewAuthor warns if the author loses a right that the removal of an ACL needs.
func (r *aclReviewer) reviewAuthor() {
	author := []accessstatus.Client{r.Author}
	if !allowed(r.before, r.Author, acl.TheCluster).Has(acl.Alter) {
		return // the brokers refuse this author's change
	}
	r.HidesAll = len(r.losers(author, acl.TheCluster, acl.Describe)) > 0
	lost := acl.Alter
	if allowed(r.after, r.Author, acl.TheCluster).Has(acl.Alter) {
		if !r.HidesAll {
			return
		}
		lost = acl.Describe
	}
	remedy := r.remedy(author, lost)
	r.warn("this locks you out: %s loses %v on the cluster, and cannot undo the change; %s", quoteName(r.Author.Principal), lost, remedy)

	isAdministrator := func(a ACL) bool { return a.Principal != r.Author.Principal && r.grants(a, acl.Alter) }
	hasSuccessor := len(r.Policy.SuperUsers) > 0 || slices.ContainsFunc(slices.Concat(r.present, r.added), isAdministrator)
	r.lockOut(hasSuccessor)
}

func (r *aclReviewer) lockOut(planned bool) {
	if planned {
		r.Lockout = max(r.Lockout, PlannedLockout)
	} else {
		r.Lockout = AccidentalLockout
	}
}

// warnOfUnknownLosers is for the first ACL of the cluster, if the brokers have not told who needs rights there.
func (r *aclReviewer) warnOfUnknownLosers() {
	switch {
	case !r.Known:
		r.warn("if %s is true, this can lock out the brokers and you; unless they are super users, "+
			"the same change must allow the brokers ClusterAction and you Alter on the cluster", AllowEveryone)
	case !r.Brokers.Complete && !r.Brokers.Alone:
		r.warn("this can lock out brokers that have not told their principal; unless they are super users, " +
			"the same change must allow them ClusterAction on the cluster")
	}
}

// remedy says how some clients keep an operation on the cluster. It adds the ACLs for that to the review.
func (r *aclReviewer) remedy(clients []accessstatus.Client, o acl.Operation) string {
	var needed []ACL
	for _, c := range clients {
		if r.after.Subject(principalOf(c.Principal), c.Host).DeniedOn(acl.TheCluster).Has(o) {
			return "a Deny wins over every Allow, so leave it out or narrow it"
		}
		needed = append(needed, NewACL(ACLFilter{
			ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: new(acl.ClusterName), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: &c.Principal, Host: new(acl.Any), Operation: kmsg.ACLOperation(o), PermissionType: kmsg.ACLPermissionTypeAllow,
		}))
	}
	r.Needed = append(r.Needed, needed...)
	return "keep or add an ACL that allows " + text.List(principalsOf(clients), maxWarningNames) + " " + o.String() + " on the cluster"
}

// losers returns the clients that may do one of some operations only before the change.
func (r *aclReviewer) losers(clients []accessstatus.Client, resource acl.Pattern, operations ...acl.Operation) []accessstatus.Client {
	return lists.Filter(clients, func(c accessstatus.Client) bool {
		return allowed(r.before, c, resource)&^allowed(r.after, c, resource)&acl.SetOf(operations...) != 0
	})
}

// namedLosers returns the principals in the cluster's ACLs to which these grant an operation only before the change.
func (r *aclReviewer) namedLosers(o acl.Operation) (names []string) {
	if r.Known && r.after.IsOpen(acl.TheCluster) {
		return nil
	}
	for _, acls := range [][]ACL{r.present, r.added} {
		for _, a := range acls {
			b := a.Binding()
			if b.Type == acl.Cluster && r.before.Subject(b.Principal, b.Host).GrantedOn(acl.TheCluster).Has(o) &&
				!r.after.Subject(b.Principal, b.Host).GrantedOn(acl.TheCluster).Has(o) {
				names = append(names, quoteName(a.Principal))
			}
		}
	}
	return names
}

// grants reports whether an ACL names an operation on the cluster, and its principal has that operation after the change.
func (r *aclReviewer) grants(a ACL, o acl.Operation) bool {
	b := a.Binding()
	return b.Type == acl.Cluster && acl.SetOf(b.Operation).Has(o) && a.CheckEffect() == nil &&
		r.after.Subject(b.Principal, b.Host).GrantedOn(acl.TheCluster).Has(o)
}

func allowed(s *acl.Snapshot, c accessstatus.Client, resource acl.Pattern) acl.Operations {
	return s.Subject(principalOf(c.Principal), c.Host).Allowed(resource.Type, resource.Name)
}

// principalsOf returns the principals of some clients as warnings show them, sorted and each once.
func principalsOf(clients []accessstatus.Client) []string {
	var names []string
	for _, c := range clients {
		names = append(names, quoteName(c.Principal))
	}
	return lists.Distinct(names)
}
