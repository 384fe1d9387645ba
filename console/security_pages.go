package console

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// securityPage is a list of ACLs, users or quotas.
type securityPage struct {
	Noun    string // what one row is, such as "ACL"
	Missing string // why there is no list
	Aside   string // a remark that is shown with the list
	List    *list  // nil until the rows of the current page are selected
	Sheet   sheet
}

// show responds with the rows that match the search, and a link to the action that adds a row. If err is not nil, the page
// explains the error instead. neededRight is what a visitor needs to see the list.
func (p securityPage) show(r *request, addLink linkView, err error, neededRight string) error {
	if err != nil {
		p.Missing = whyMissing(r, err, neededRight)
		return r.show(page{title: securitySection.Title, content: p.html()})
	}
	if p.List == nil { // the caller has not selected the current page itself
		p.Sheet.Rows, p.List = matching(r, p.Sheet.Rows, func(row sheetRow) []string { return row.Cells })
	}
	p.List.SearchLabel = "Contains"
	p.Sheet.Empty = "There are no " + p.Noun + "s."
	if p.List.Search != "" {
		p.Sheet.Empty = "Nothing matches."
	}
	return r.show(page{title: securitySection.Title, content: p.html(), actions: []linkView{addLink}})
}

// matching returns one page of the rows whose cells match the search, in their original order.
func matching[T any](r *request, all []T, cells func(T) []string) ([]T, *list) {
	searchText := func(row T) string { return strings.Join(cells(row), " ") }
	return chooseUnsorted(r.URL.Path, r.URL.Query(), all, searchText)
}

// whyMissing returns the sentence that explains why a list could not be read.
func whyMissing(r *request, err error, neededRight string) string {
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return "This broker has no authorizer, so everybody may do everything. To use ACLs, set authorizer.class.name."
	case admin.IsDenial(err):
		return r.denied(neededRight).text
	}
	return "This cannot be read: " + explain(err) + "."
}

func showACLs(r *request) error {
	all, err := admin.AllACLs(r.Context(), r.ownBroker())
	p := securityPage{Noun: "ACL", Sheet: newSheet(aclHeads...), Aside: "A Deny wins over every Allow. Super users need no ACLs."}
	all, p.List = matching(r, all, aclCells) // select the page first, because the links for 50,000 ACLs would take 100 MB
	for _, a := range all {
		actions := offered(r, link("Remove", "/actions/remove-acl", "id", aclID(a)), removeACLsLink("Remove all of this user", a.Principal))
		links := append([]linkView{link("Rights", "/rights", "principal", a.Principal)}, actions...)
		p.Sheet.Rows = append(p.Sheet.Rows, sheetRow{aclCells(a), links})
	}
	return p.show(r, link("Add ACLs", "/actions/add-acls"), err, "DESCRIBE on the cluster")
}

var aclHeads = []string{"Principal", "Permission", "Operation", "Type", "Resource", "Host"}

func aclCells(a admin.ACL) []string {
	b := a.Binding()
	return []string{a.Principal, b.Permission.String(), b.Operation.String(), b.Type.String(), patternText(b.Pattern), a.Host}
}

// patternText describes the resources that an ACL applies to. It quotes names, so that a topic named All cannot be mistaken for
// the wildcard, for example.
func patternText(p acl.Pattern) string {
	switch {
	case p == acl.TheCluster:
		return "The cluster"
	case p.IsWildcard():
		return "All"
	case p.Kind == acl.Prefixed:
		return "Begins with " + quote(p.Name)
	}
	return quote(p.Name)
}

// aclID identifies an ACL in a URL, by a hash of all its fields. An ACL filter would not do, because it can match other ACLs too.
func aclID(a admin.ACL) string {
	return digest(a.Principal, a.Permission, a.Operation, a.ResourceType, a.PatternType, a.ResourceName, a.Host)
}

func showUsers(r *request) error {
	all, err := admin.Users(r.Context(), r.admin)
	p := securityPage{
		Noun:  "user",
		Sheet: newSheet("User", "Passwords"),
		Aside: "These users authenticate with SCRAM. Users of PLAIN, Kerberos, OAuth and certificates are not listed.",
	}
	hasACLs := principalsWithACLs(r)
	for _, u := range all {
		var passwords []string
		for _, c := range u.CredInfos {
			passwords = append(passwords, c.Mechanism.String()+", "+counted(c.Iterations, "iteration"))
		}
		if u.Err != nil {
			passwords = append(passwords, sentence(explainRefusal(u.Err)))
		}
		principal := protocol.User(u.User).String()
		actions := []linkView{
			link("Change password", "/actions/change-password", "name", u.User),
			link("Delete", "/actions/delete-user", "name", u.User),
		}
		if hasACLs[principal] {
			actions = append(actions, removeACLsLink("Remove its ACLs", principal))
		}
		links := append([]linkView{link("Rights", "/rights", "principal", principal)}, offered(r, actions...)...)
		p.Sheet.Rows = append(p.Sheet.Rows, sheetRow{[]string{u.User, strings.Join(passwords, "\n")}, links})
	}
	return p.show(r, link("Add a user", "/actions/add-user"), err, "DESCRIBE on the cluster")
}

// principalsWithACLs returns the principals that have ACLs. The list of users needs them only for its links "Remove its ACLs", so
// the result is nil if the visitor may not remove ACLs.
func principalsWithACLs(r *request) map[string]bool {
	mayRemove := len(offered(r, removeACLsLink("", ""))) > 0 // tested with a sample link
	if !mayRemove {
		return nil
	}
	// Ignore an error. The broker may have no authorizer, and the page of the ACLs shows any other error.
	all, _ := admin.AllACLs(r.Context(), r.ownBroker())
	principals := map[string]bool{}
	for _, a := range all {
		principals[a.Principal] = true
	}
	return principals
}

func showQuotas(r *request) error {
	all, err := admin.FindQuotas(r.Context(), r.ownBroker())
	p := securityPage{
		Noun:  "quota",
		Sheet: newSheet("Applies to", "Limits"),
		Aside: "Each broker applies a quota by itself. A default applies to all who have no quota of their own.",
	}
	for _, q := range all {
		var limits []string
		for _, name := range slices.Sorted(maps.Keys(q.Values)) {
			limits = append(limits, cmp.Or(quotaLabels[name], name)+": "+quotaValue(q, name))
		}
		links := offered(r, link("Edit", "/actions/edit-quotas", "id", quotaID(q)), link("Remove", "/actions/remove-quotas", "id", quotaID(q)))
		p.Sheet.Rows = append(p.Sheet.Rows, sheetRow{[]string{q.Entity.String(), strings.Join(limits, "\n")}, links})
	}
	return p.show(r, link("Add quotas", "/actions/add-quotas"), err, "DESCRIBE_CONFIGS on the cluster")
}

// quotaID identifies the entity of some quotas in a URL.
func quotaID(q admin.Quotas) string { return digest(q.Entity.String()) }

// quotaValue formats one quota of an entity. It returns "" if that quota is not set.
func quotaValue(q admin.Quotas, name string) string {
	if value, found := q.Values[name]; found {
		return admin.FormatQuota(value)
	}
	return ""
}
