package console

import (
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

const (
	exactName  = "Exactly this name"
	namePrefix = "Names that begin with it"
)

var backToACLs = link("Show the ACLs", "/acls")

func addACLs(r *request) (*dialog, error) {
	// This request only tests that the ACLs can be read.
	if _, err := admin.FindACLs(r.Context(), r.ownBroker(), []admin.ACLFilter{admin.ACLsOf(r.principal())}); err != nil {
		return nil, err // there is no authorizer, or the user may not read the ACLs and so would get no warnings
	}
	operations := append([]string{admin.AsProducer, admin.AsConsumer}, operationNames()...)
	d := &dialog{Title: "Add ACLs", Lead: "Each operation becomes one ACL. A Deny wins over every Allow.", Back: backToACLs, Fields: []field{
		{Name: "principal", Label: "Principal", Value: r.URL.Query().Get("principal"), Help: "Such as User:alice. User:* is everybody."},
		{Name: "permission", Label: "Permission", Options: []string{acl.Allow.String(), acl.Deny.String()}},
		{Name: "host", Label: "From host", Value: acl.Any, Help: "An IP address, a network such as 10.0.0.0/8, or * for all."},
		{Name: "type", Label: "Resource type", Options: resourceTypes()},
		{Name: "name", Label: "Resource name", Help: "* is all. The cluster needs no name."},
		{Name: "match", Label: "Applies to", Options: []string{exactName, namePrefix}},
		{Name: "operation", Label: "Operations", Type: "checkbox", Options: operations,
			Help: "Producer and Consumer stand for the operations that these need. A consumer needs ACLs on its topics and on its group."},
	}}
	d.plan = func() (*plan, error) {
		added, err := parseACLs(r)
		if err != nil {
			return nil, err
		}
		p := planACLs(r, added, nil)
		p.Text = "The new ACLs apply at once. All others stay."
		p.Button = "Add " + counted(len(added), "ACL")
		p.done = outcome{
			Title: "The ACLs are added",
			Text:  "The console has added " + counted(len(added), "ACL") + " for " + quote(added[0].Principal) + ".",
			Links: []linkView{backToACLs, link("Show the rights", "/rights", "principal", added[0].Principal)},
		}
		return p, nil
	}
	return d, nil
}

func operationNames() (names []string) {
	const first, last = acl.All, acl.DescribeTokens
	for o := first; o <= last; o++ {
		names = append(names, o.String())
	}
	return names
}

// parseACLs reads the form. It returns one ACL for each chosen operation, and at least one.
func parseACLs(r *request) (acls []admin.ACL, err error) {
	principal := r.field("principal")
	host := acl.Host(r.field("host"))
	name := r.field("name")
	kind := acl.ParseResourceType(r.field("type"))
	permission := acl.ParsePermission(r.field("permission"))
	match := acl.Literal
	if kind == acl.Cluster {
		name = acl.ClusterName
	} else if r.field("match") == namePrefix {
		match = acl.Prefixed
	}
	if err := admin.CheckPrincipal(principal); err != nil {
		return nil, errNothingChanged(err)
	}
	// The values below acl.Topic and below acl.Deny mean "unknown" and "any", which an ACL cannot have.
	isConcrete := kind >= acl.Topic && permission >= acl.Deny
	if !isConcrete || name == "" {
		return nil, errForm("Enter a permission, and the type and the name of a resource.")
	}
	var operations []kmsg.ACLOperation
	for _, chosen := range r.PostForm["operation"] {
		meant, err := admin.ParseOperations(chosen, kmsg.ACLResourceType(kind))
		if err != nil {
			return nil, errNothingChanged(err)
		}
		operations = append(operations, meant...)
	}
	if len(operations) == 0 {
		return nil, errForm("Choose at least one operation.")
	}
	for _, o := range lists.Distinct(operations) {
		fields := admin.ACLFilter{ // a filter with all fields set describes exactly one ACL
			ResourceType: kmsg.ACLResourceType(kind), ResourceName: &name, ResourcePatternType: kmsg.ACLResourcePatternType(match),
			Principal: &principal, Host: &host, Operation: o, PermissionType: kmsg.ACLPermissionType(permission),
		}
		acls = append(acls, admin.NewACL(fields))
	}
	// Refuse a principal, name or host that can match nothing. These are the same in all the ACLs, so one check is enough.
	if err := acls[0].CheckEffect(); err != nil {
		return nil, errNothingChanged(err)
	}
	if err := admin.CheckOperations(acls); err != nil {
		return nil, errNothingChanged(err)
	}
	return acls, nil
}

// errNothingChanged shows an error of package admin in the same words as the commands do.
func errNothingChanged(err error) error { return errForm("Nothing has changed: %s.", err) }

// removeACL returns the dialog that removes the one ACL whose id is in the URL.
func removeACL(r *request) (*dialog, error) {
	all, err := admin.AllACLs(r.Context(), r.ownBroker())
	if err != nil {
		return nil, err
	}
	id := r.URL.Query().Get("id")
	i := slices.IndexFunc(all, func(a admin.ACL) bool { return aclID(a) == id })
	if i < 0 {
		return nil, problem{status: http.StatusNotFound, title: "There is no such ACL", text: "It may have been removed meanwhile."}
	}
	removed := all[i]
	return &dialog{Title: "Remove an ACL", Back: backToACLs, plan: func() (*plan, error) {
		p := planACLs(r, nil, []admin.ACL{removed})
		p.Text = "This removes one ACL. It applies at once, also to clients that are connected."
		p.Button = "Remove the ACL"
		p.done = outcome{Title: "The ACL is removed", Text: "The console has removed an ACL of " + quote(removed.Principal) + "."}
		return p, nil
	}}, nil
}

func removeACLsLink(title, principal string) linkView {
	return link(title, "/actions/remove-acls", "principal", principal)
}

// removeACLs returns the dialog that removes all ACLs of the principal in the URL.
func removeACLs(r *request) (*dialog, error) {
	principal := r.URL.Query().Get("principal")
	removed, err := admin.FindACLs(r.Context(), r.ownBroker(), []admin.ACLFilter{admin.ACLsOf(principal)})
	if err != nil {
		return nil, err
	}
	if len(removed) == 0 {
		return nil, problem{status: http.StatusNotFound, title: "There are no such ACLs", text: "No ACL names " + quote(principal) + "."}
	}
	var ids []string
	for _, a := range removed {
		ids = append(ids, aclID(a))
	}
	// The digest in dialog.state stops the action if the principal's ACLs change between the preview and the confirmation.
	return &dialog{Title: "Remove the ACLs of " + principal, Back: backToACLs, state: digest(ids...), plan: func() (*plan, error) {
		p := planACLs(r, nil, removed)
		count := counted(len(removed), "ACL")
		p.Text = "This removes " + count + " at once, also for clients that are connected. The ACLs of other principals stay."
		p.Button = "Remove " + count
		if principal != acl.Everyone.String() {
			p.Text += " Those of User:* still apply to this one."
		}
		if len(removed) > maxShownACLs {
			p.Text += " The table has the first " + formatCount(maxShownACLs) + "."
		}
		p.done = outcome{Title: "The ACLs are removed", Text: "The console has removed " + count + " of " + quote(principal) + ".",
			Links: []linkView{backToACLs, link("Show the rights", "/rights", "principal", principal)}}
		return p, nil
	}}, nil
}
