package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds the changes of ACLs that lock out the brokers or the author. It compares r.before and r.after, two snapshots of
// the ACLs. r.present lists the ACLs that exist now, and r.added the new ones.
//
// It checks two sets of principals:
//
//   - Clients: those that the brokers have reported, in r.Author and r.Brokers. Each broker is a client of the other brokers.
//   - ACL holders: all that an ACL on the cluster names. They may include a broker or an author that was not reported.

func (r *aclReviewer) reviewLockouts() {
	losingBrokers := r.clientsLosing(r.Brokers.clients(), acl.TheCluster, acl.ClusterAction)
	r.reviewBrokers(losingBrokers)
	if r.HasPolicyAndAuthor { // false with Apache Kafka, whose brokers do not report who the author is
		r.reviewAuthor()
	}
	r.warnOfUnknownPrincipals()
	others := lists.Without(r.aclHoldersLosing(acl.ClusterAction), quotedPrincipals(losingBrokers))
	r.warnIfAny("the change takes ClusterAction on the cluster from %s; a broker with such a principal stops replicating", others)
	if !r.HasPolicyAndAuthor {
		r.warnIfAny("the change takes Alter on the cluster from %s; if that is you, only another administrator can undo it",
			r.aclHoldersLosing(acl.Alter))
	}
	r.reviewTieredStorage()
}

func (r *aclReviewer) reviewTieredStorage() {
	// With tiered storage, the brokers also use a topic. A broker that is alone in the cluster needs no rights for requests to itself.
	if r.Brokers.Tiered && !r.Brokers.Alone {
		losers := r.clientsLosing(r.Brokers.clients(), tieringTopic, acl.Read, acl.Write)
		r.warnIfAny("this stops tiered storage: the brokers are %s, and need Read and Write on topic "+tieringTopic.Name,
			quotedPrincipals(losers))
	}
}

func (b BrokerLogins) clients() (all []accessstatus.Client) {
	for _, login := range b.Logins {
		all = append(all, login.Client)
	}
	return all
}

func (r *aclReviewer) reviewBrokers(losers []accessstatus.Client) {
	if len(losers) == 0 {
		return
	}
	names := text.List(quotedPrincipals(losers), maxWarningNames)
	if r.Brokers.Alone {
		r.warn("no other broker can work with this one, because %s loses ClusterAction on the cluster", names)
		return
	}
	r.StopsBrokers = true
	advice := r.addNeededACLs(losers, acl.ClusterAction)
	r.warn("this locks out the brokers: %s loses ClusterAction on the cluster, so replication and writes stop; %s", names, advice)
	authorCanUndo := allowed(r.after, r.Author, acl.TheCluster).Has(acl.Alter)
	r.recordLockout(authorCanUndo)
}

// reviewAuthor warns if the author loses a right that the removal of an ACL needs: Alter on the cluster to delete it, or
// Describe to find it.
func (r *aclReviewer) reviewAuthor() {
	author := []accessstatus.Client{r.Author}
	if !allowed(r.before, r.Author, acl.TheCluster).Has(acl.Alter) {
		return // the author is not allowed to change ACLs, so the brokers will refuse the change
	}
	r.AuthorCannotList = len(r.clientsLosing(author, acl.TheCluster, acl.Describe)) > 0
	keepsAlter := allowed(r.after, r.Author, acl.TheCluster).Has(acl.Alter)
	var lost acl.Operation
	switch {
	case !keepsAlter:
		lost = acl.Alter
	case r.AuthorCannotList:
		lost = acl.Describe
	default:
		return // the author keeps both rights
	}
	advice := r.addNeededACLs(author, lost)
	r.warn("this locks you out: %s loses %v on the cluster, and cannot undo the change; %s", quoteName(r.Author.Principal), lost, advice)

	namesOtherAdministrator := func(a ACL) bool { return a.Principal != r.Author.Principal && r.grants(a, acl.Alter) }
	otherUserCanUndo := len(r.Policy.SuperUsers) > 0 || slices.ContainsFunc(slices.Concat(r.present, r.added), namesOtherAdministrator)
	r.recordLockout(otherUserCanUndo)
}

// recordLockout keeps the worst kind of lock-out in r.Lockout.
func (r *aclReviewer) recordLockout(canBeUndone bool) {
	if canBeUndone {
		r.Lockout = max(r.Lockout, ReversibleLockout)
	} else {
		r.Lockout = IrreversibleLockout
	}
}

// warnOfUnknownPrincipals warns if the principals of the brokers or of the author are unknown, because nobody can check then that
// they keep their rights.
func (r *aclReviewer) warnOfUnknownPrincipals() {
	closesCluster := r.before.IsOpen(acl.TheCluster) && !r.after.IsOpen(acl.TheCluster) // it gets its first ACL
	if !r.HasPolicyAndAuthor {
		if closesCluster {
			r.warn("if %s is true, this can lock out the brokers and you; unless they are super users, "+
				"the same change must allow the brokers ClusterAction and you Alter on the cluster", AllowEveryone)
		}
		return
	}
	if r.Brokers.Complete || r.Brokers.Alone {
		return
	}
	if closesCluster || hasClusterAction(r.added, acl.Deny) || hasClusterAction(r.removed, acl.Allow) {
		which := ""
		if len(r.Brokers.Untold) > 0 { // it is empty if not even the list of brokers could be read
			which = " (" + diagnose.BrokerNames(r.Brokers.Untold) + ")"
		}
		r.warn("this can lock out brokers that have not told their principal%s; unless they are super users, "+
			"they need ClusterAction on the cluster after this change", which)
	}
}

func hasClusterAction(acls []ACL, permission acl.Permission) bool {
	return slices.ContainsFunc(acls, func(a ACL) bool {
		b := a.Binding()
		return b.Type == acl.Cluster && b.Permission == permission && acl.SetOf(b.Operation).Has(acl.ClusterAction)
	})
}

// addNeededACLs adds to r.Needed the ACLs with which some clients keep an operation on the cluster. It returns advice for the user.
func (r *aclReviewer) addNeededACLs(clients []accessstatus.Client, o acl.Operation) (advice string) {
	var needed []ACL
	for _, c := range clients {
		if r.after.Subject(principalOf(c.Principal), c.Host).DeniedOn(acl.TheCluster).Has(o) {
			return "a Deny wins over every Allow, so leave it out or narrow it"
		}
		needed = append(needed, NewACL(ACLFilter{
			ResourceType:        kmsg.ACLResourceTypeCluster,
			ResourceName:        new(acl.ClusterName),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal:           &c.Principal,
			Host:                new(acl.Any),
			Operation:           kmsg.ACLOperation(o),
			PermissionType:      kmsg.ACLPermissionTypeAllow,
		}))
	}
	r.Needed = append(r.Needed, needed...)
	return "keep or add an ACL that allows " + text.List(quotedPrincipals(clients), maxWarningNames) + " " + o.String() + " on the cluster"
}

// clientsLosing returns the clients that may do one of the operations before the change, but not after it.
func (r *aclReviewer) clientsLosing(
	clients []accessstatus.Client, resource acl.Pattern, operations ...acl.Operation,
) []accessstatus.Client {
	return lists.Filter(clients, func(c accessstatus.Client) bool {
		lost := allowed(r.before, c, resource) &^ allowed(r.after, c, resource)
		return lost&acl.SetOf(operations...) != 0
	})
}

// aclHoldersLosing returns the quoted principals that an ACL on the cluster names, and that lose the operation on the cluster.
// It counts only rights from ACLs or as a super user, not those that everybody has on an open resource.
func (r *aclReviewer) aclHoldersLosing(o acl.Operation) (names []string) {
	isCertainlyOpenAfter := r.HasPolicyAndAuthor && r.after.IsOpen(acl.TheCluster)
	if isCertainlyOpenAfter {
		return nil // everybody may then do everything on the cluster
	}
	for _, acls := range [][]ACL{r.present, r.added} {
		for _, a := range acls {
			b := a.Binding()
			if b.Type != acl.Cluster {
				continue
			}
			losesFrom := func(host string) bool {
				before := r.before.Subject(b.Principal, host).GrantedOn(acl.TheCluster)
				after := r.after.Subject(b.Principal, host).GrantedOn(acl.TheCluster)
				return before.Has(o) && !after.Has(o)
			}
			hosts := []string{b.Host}
			if b.Host == acl.Any { // a Deny for one of these networks is as good as one for all hosts
				hosts = append(hosts, "0.0.0.0/0", "::/0")
			}
			if slices.ContainsFunc(hosts, losesFrom) {
				names = append(names, quoteName(a.Principal))
			}
		}
	}
	return names
}

// grants reports whether an ACL names an operation on the cluster, and its principal has that operation after the change. An
// ACL with a mistake that makes it match nobody does not count (CheckEffect).
func (r *aclReviewer) grants(a ACL, o acl.Operation) bool {
	b := a.Binding()
	return b.Type == acl.Cluster && acl.SetOf(b.Operation).Has(o) && a.CheckEffect() == nil &&
		r.after.Subject(b.Principal, b.Host).GrantedOn(acl.TheCluster).Has(o)
}

// allowed returns what a client may do with a resource: through an ACL, as a super user, or because the resource is open.
func allowed(s *acl.Snapshot, c accessstatus.Client, resource acl.Pattern) acl.Operations {
	return s.Subject(principalOf(c.Principal), c.Host).Allowed(resource.Type, resource.Name)
}

func quotedPrincipals(clients []accessstatus.Client) []string {
	var names []string
	for _, c := range clients {
		names = append(names, quoteName(c.Principal))
	}
	return lists.Distinct(names)
}
