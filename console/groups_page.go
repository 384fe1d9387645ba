package console

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
)

type groupsPage struct {
	List   *list
	Groups []groupRow
	Notes  []string // say what is missing from the page
}

type groupRow struct {
	groupSummary
	MemberCount int
}

var groupOrders = map[string]order[groupSummary]{
	"name":  {compare: func(a, b groupSummary) int { return strings.Compare(a.Name, b.Name) }},
	"state": {compare: func(a, b groupSummary) int { return strings.Compare(a.State, b.State) }},
	"lag":   bySize(func(g groupSummary) int64 { return g.Lag.Records }),
}

// showGroups serves the list of groups. The groups and their lags come from a cache. The numbers of members are read anew, but only
// for the groups on the current page.
func showGroups(r *request) error {
	all, err := r.cluster().groups(r.Context())
	if err != nil {
		return err
	}
	rows, l := choose("/groups", r.URL.Query(), all.Groups, func(g groupSummary) string { return g.Name }, groupOrders, "lag")
	p := groupsPage{List: l, Notes: all.Notes}
	var names []string
	for _, g := range rows {
		names = append(names, g.Name)
	}
	described := admin.DescribeGroups(r.Context(), r.client, names...)
	var failure error
	for _, summary := range rows {
		row := groupRow{groupSummary: summary, MemberCount: unknown}
		if g := described[summary.Name]; g.Err == nil {
			row.MemberCount = len(g.Members)
		} else if !g.Missing() { // a group that no longer exists is no failure
			failure = g.Err
		}
		p.Groups = append(p.Groups, row)
	}
	if failure != nil {
		notes := slices.Clip(p.Notes) // the append must not write into the cached list
		p.Notes = append(notes, "The members of some groups are missing: "+explain(failure)+".")
	}
	return r.show(page{title: "Groups", content: p.html()})
}
