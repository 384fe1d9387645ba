package admin

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Review says whom the change locks out or lets in, and which of its ACLs have no effect. It compares the states before and
// after the whole change. Its time is linear in the number of ACLs.
func (c ACLChange) Review(a Authorizer) ACLReview {
	r := newACLReviewer(c, a)
	if len(r.added)+len(r.removed) > 0 {
		r.reviewLockouts()
		r.reviewIgnoredNetworks(c)
		r.warnOfFirstAndLast()
		r.warnOfDenials()
	}
	r.Warnings = append(r.Warnings, aclMistakes(c.Add)...)
	return r.ACLReview
}

// aclReviewer fills a review. It builds snapshots of the ACLs before and after a change, and compares what they allow.
type aclReviewer struct {
	ACLReview
	Authorizer     // the authorizer's settings and the author's principal, as far as the brokers report them
	present        []ACL
	added, removed []ACL         // only those that make a difference
	before, after  *acl.Snapshot // nil if added and removed are empty
}

func newACLReviewer(c ACLChange, a Authorizer) *aclReviewer {
	r := &aclReviewer{Authorizer: a, present: c.Present}
	existsAfter := make(map[acl.Binding]bool, len(c.Present))
	for _, one := range c.Present {
		existsAfter[one.Binding()] = true
	}
	isChanged := map[acl.Pattern]bool{}
	for _, one := range c.Remove {
		if b := one.Binding(); existsAfter[b] {
			existsAfter[b] = false
			isChanged[b.Pattern] = true
			r.removed = append(r.removed, one)
		}
	}
	for _, one := range c.Add {
		if b := one.Binding(); !existsAfter[b] {
			existsAfter[b] = true
			isChanged[b.Pattern] = true
			r.added = append(r.added, one)
		}
	}
	if len(isChanged) == 0 {
		return r
	}
	// The snapshot gets only the ACLs that matter for the review. A snapshot of all ACLs would take most of the review's time.
	r.before = ACLSnapshot(a.Policy, lists.Filter(c.Present, func(one ACL) bool {
		p := one.Binding().Pattern
		matchesMany := p.Kind == acl.Prefixed || p.IsWildcard()
		neededByBrokers := p == acl.TheCluster || p == tieringTopic
		return isChanged[p] || matchesMany || neededByBrokers
	}))
	r.after = r.before.With(entriesOfPatterns(isChanged, existsAfter))
	return r
}

// entriesOfPatterns returns the entries that each of the patterns has after the change. A pattern without ACLs gets an empty list.
func entriesOfPatterns(patterns map[acl.Pattern]bool, existsAfter map[acl.Binding]bool) map[acl.Pattern][]acl.Entry {
	entries := map[acl.Pattern][]acl.Entry{}
	for p := range patterns {
		entries[p] = nil
	}
	for b := range existsAfter {
		if existsAfter[b] && patterns[b.Pattern] {
			entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
		}
	}
	return entries
}

func (r *aclReviewer) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

const maxWarningNames = 5

// warnIfAny adds a warning whose format has one %s for the names. It does nothing if there are no names.
func (r *aclReviewer) warnIfAny(format string, names []string) {
	if len(names) > 0 {
		r.warn(format, text.List(lists.Distinct(names), maxWarningNames))
	}
}

// warnOfFirstAndLast warns of the resources that get their first ACL or lose their last one. With
// allow.everyone.if.no.acl.found, that closes or opens them for everybody.
func (r *aclReviewer) warnOfFirstAndLast() {
	var closed, opened []string
	for _, a := range r.added {
		if p := a.Binding().Pattern; r.before.IsOpen(p) {
			closed = append(closed, a.Resource())
		}
	}
	for _, a := range r.removed {
		if p := a.Binding().Pattern; r.after.IsOpen(p) {
			opened = append(opened, a.Resource())
		}
	}
	setting := "if " + AllowEveryone + " is true"
	if r.HasPolicyAndAuthor {
		setting = "because " + AllowEveryone + " is true"
	}
	r.warnIfAny("this is the first ACL on %s; "+setting+", everybody else loses access there, except super users", closed)
	r.warnIfAny("no ACL is left on %s; "+setting+", everybody may then do everything there", opened)
}

// warnOfDenials warns where a Deny does more or less than the author may think.
func (r *aclReviewer) warnOfDenials() {
	var forAll, superUsers, overruled []string
	for _, a := range r.added {
		b := a.Binding()
		subject := r.after.Subject(b.Principal, b.Host)
		switch {
		case b.Permission == acl.Allow:
			// A new Allow that allows nothing is overruled by a Deny, unless this type of resource has no such operation.
			if !allowsSome(subject, b) && hasOperation(b) {
				overruled = append(overruled, a.Describe())
			}
		case subject.Unrestricted(): // a new Deny for a super user
			superUsers = append(superUsers, quoteName(a.Principal))
		case b.Principal == acl.Everyone && (b.Host == acl.Any || acl.IsWholeFamily(b.Host)): // a new Deny for everybody
			forAll = append(forAll, a.Resource())
		}
	}
	r.warnIfAny("a Deny for User:* on %s also stops the clients that other ACLs allow, but no super user", forAll)
	r.warnIfAny("a Deny has no effect on a super user, such as %s", superUsers)
	r.warnIfAny("a Deny wins over every Allow, so this has no effect: %s", overruled)
	r.warnIfAny("without the Deny, other ACLs allow %s", r.newlyAllowed())
}

// newlyAllowed describes what the removed Deny ACLs no longer prevent.
func (r *aclReviewer) newlyAllowed() (descriptions []string) {
	for _, a := range r.removed {
		b := a.Binding()
		subject := r.after.Subject(b.Principal, b.Host)
		// Removing a Deny can let an Allow take effect. That changes nothing for a super user, who was never denied.
		if b.Permission == acl.Deny && !subject.Unrestricted() && allowsSome(subject, b) {
			descriptions = append(descriptions, quoteName(a.Principal)+" "+b.Operation.String()+" on "+a.Resource())
		}
	}
	return descriptions
}

// allowsSome reports whether a subject, a principal at a host, may do the operation of b on the resources of b. If that operation
// is All, any one operation is enough.
func allowsSome(subject acl.Subject, b acl.Binding) bool {
	granted := subject.GrantedOn(b.Pattern) & acl.SetOf(b.Operation)
	return len(granted.List(b.Type)) > 0
}
