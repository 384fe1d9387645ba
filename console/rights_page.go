package console

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// access has all that decides the rights of clients: the ACLs, and the settings of the authorizer.
type access struct {
	acls []admin.ACL
	// policy has the broker's super users and allow.everyone.if.no.acl.found. Reading it needs DescribeConfigs on the cluster.
	// Alter on the cluster is enough too, because a user with Alter could grant itself DescribeConfigs.
	policy acl.Policy
	hidden bool // the console's user may not read the policy, which is then empty
}

// readAccess reads the ACLs and the policy from the broker that serves the console.
func readAccess(r *request) (a access, err error) {
	if a.acls, err = admin.AllACLs(r.Context(), r.ownBroker()); err != nil {
		return a, err
	}
	authorizer, err := admin.ReadPolicy(r.Context(), r.ownBroker())
	if admin.IsDenial(err) {
		a.hidden = true
		return a, nil
	}
	a.policy = authorizer.Policy
	return a, err
}

// rightsPage answers the question what a principal may do.
type rightsPage struct {
	Principal string
	Fields    []field // the form with the question
	Notes     []string
	List      *list
	Rights    sheet // a table of what the principal may do with each resource
	ACLs      sheet // a table of the ACLs that apply to the principal
}

func resourceTypes() (names []string) {
	for _, t := range acl.ResourceTypes {
		names = append(names, t.String())
	}
	return names
}

func showRights(r *request) error {
	q := r.URL.Query()
	given := cmp.Or(q.Get("principal"), r.principal()) // by default, the console's user
	principal, err := protocol.ParsePrincipal(given)
	if err != nil {
		principal = protocol.User(given) // a name without "User:"
	}
	p := rightsPage{Principal: principal.String(), Fields: []field{
		{Name: "principal", Label: "User or principal", Value: given},
		{Name: "type", Label: "Resource type", Value: q.Get("type"), Options: append([]string{acl.AnyType.String()}, resourceTypes()...)},
		{Name: "name", Label: "Resource name (optional)", Value: q.Get("name")},
	}}
	a, err := readAccess(r)
	if err != nil {
		p.Notes = []string{whyMissing(r, err, "DESCRIBE on the cluster")}
		return r.show(page{title: securitySection.Title, content: p.html()})
	}
	switch {
	case principal.Type != protocol.UserType:
		p.Notes = []string{"No client has this principal. If it is the name of a user, write User: before it."}
	case a.hidden:
		p.Notes = []string{"This shows only what the ACLs say. The user may do more through super.users or allow.everyone.if.no.acl.found. " +
			"To see these, you need DESCRIBE_CONFIGS on the cluster."}
	case slices.Contains(a.policy.SuperUsers, principal):
		p.Notes = []string{"This is a super user on this broker. It may do everything, whatever the ACLs say."}
	case a.policy.AllowUnlisted:
		p.Notes = []string{"On this broker, allow.everyone.if.no.acl.found is true. Everybody may use a resource that has no ACL."}
	}
	resourceType := acl.ParseResourceType(q.Get("type"))
	if resourceType < acl.AnyType { // the type is missing or unknown
		resourceType = acl.AnyType
	}
	filter := acl.Filter{Type: resourceType, Kind: acl.Match}            // Match also finds the prefixes and wildcards that cover a name
	if name := q.Get("name"); name != "" && filter.Type != acl.Cluster { // there is only one cluster, so it needs no name
		filter.Name = &name
	}
	p.List = &list{Path: "/rights", query: q}
	p.answer(a, principal, &filter)
	actions := []linkView{link("Add ACLs", "/actions/add-acls", "principal", p.Principal)}
	if slices.ContainsFunc(a.acls, func(one admin.ACL) bool { return one.Principal == p.Principal }) {
		actions = append(actions, removeACLsLink("Remove its ACLs", p.Principal))
	}
	return r.show(page{title: securitySection.Title, content: p.html(), actions: actions})
}

// answer fills in the principal's rights on the resources that match a filter. It uses the code with which brokers authorize.
func (p *rightsPage) answer(a access, principal protocol.Principal, filter *acl.Filter) {
	snapshot := admin.ACLSnapshot(a.policy, a.acls)
	mayCreate := func(r acl.Right) bool { return slices.Contains(r.Allowed, acl.Create) }
	if filter.Type == acl.Topic && slices.ContainsFunc(snapshot.Rights(principal, acl.TheCluster), mayCreate) {
		p.Notes = append(p.Notes, "This user has Create on the cluster, so it may also create any topic.")
	}
	// The table needs a row for each resource pattern on which the principal can have different rights. These patterns include the
	// wildcard of each type, which stands for the resources that no other pattern covers.
	patterns := patternsToShow(snapshot.Deciding(principal), filter)
	patternsOfType := map[acl.ResourceType]int{} // a wildcard is shown as "All others" if its type has further patterns
	for _, pattern := range patterns {
		patternsOfType[pattern.Type]++
	}
	p.Rights = newSheet("Type", "Resource", "From", "Allowed")
	p.ACLs = newSheet(aclHeads...)
	for _, pattern := range paginate(p.List, slices.Compact(patterns)) {
		resource := patternText(pattern)
		rights := snapshot.Rights(principal, pattern)
		if pattern.IsWildcard() && patternsOfType[pattern.Type] > 1 {
			resource = "All others"
		}
		p.addRights(pattern, resource, rights)
	}
	for _, one := range a.acls {
		b := one.Binding()
		appliesToPrincipal := b.Principal == principal || b.Principal == acl.Everyone
		if filter.MatchesPattern(b.Pattern) && appliesToPrincipal {
			p.ACLs.add(aclCells(one)...)
		}
	}
}

// patternsToShow returns the patterns that match a filter. If the filter names one resource, that resource takes the place of each
// pattern that covers it, so the result can have duplicates.
func patternsToShow(all []acl.Pattern, filter *acl.Filter) (shown []acl.Pattern) {
	for _, pattern := range all {
		if !filter.MatchesPattern(pattern) {
			continue
		}
		if filter.Name != nil {
			pattern.Kind = acl.Literal
			pattern.Name = *filter.Name
		}
		shown = append(shown, pattern)
	}
	return shown
}

// addRights adds the rows of one resource pattern.
func (p *rightsPage) addRights(pattern acl.Pattern, resource string, rights []acl.Right) {
	// Rights can depend on the client's host. The first entry is the general one, and each further one is for a single host.
	general, ofSingleHosts := rights[0], rights[1:]
	general.Host = "Other hosts"
	if len(ofSingleHosts) == 0 {
		general.Host = "Any host"
	}
	for _, right := range append(ofSingleHosts, general) {
		p.Rights.add(pattern.Type.String(), resource, right.Host, cmp.Or(joinNames(right.Allowed), "Nothing"))
	}
}
