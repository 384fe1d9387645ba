package console

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

type groupPage struct {
	admin.Group
	Epochs     bool // the group has epochs and target assignments
	Lag        lagSum
	Partitions groupPartitions
	Plots      *plots
	Notes      []string
}

// hostOf returns the address of a member without the slash that Kafka puts before it.
func hostOf(m admin.GroupMember) string { return strings.TrimPrefix(m.Host, "/") }

func showGroup(r *request) error {
	name := r.URL.Query().Get("id")
	group := admin.DescribeGroup(r.Context(), r.client, name)
	if errors.Is(group.Err, kerr.CoordinatorNotAvailable) {
		return problem{
			status: http.StatusNotFound,
			title:  "This group cannot be found",
			text: "No broker coordinates the group " + quote(name) + ". Either no group has ever existed here, " +
				"or the leader of a partition of __consumer_offsets is missing.",
		}
	}
	if errors.Is(group.Err, kerr.TopicAuthorizationFailed) {
		return problem{status: http.StatusForbidden, title: "This group cannot be shown",
			text: "The group " + quote(name) + " uses a topic that the ACLs do not allow this user to describe."}
	}
	if group.Err != nil && !group.Missing() { // Missing: the group does not exist, but may have committed offsets to show
		return group.Err
	}
	if group.IsQueue() {
		return r.redirect(address("/queue", nil, "id", name))
	}
	lags, endsErr := admin.Lags(r.Context(), r.client, group) // there is a result for the group even with an error
	lag := lags[0]
	if group.Missing() && len(lag.Partitions) == 0 {
		return problem{
			status: http.StatusNotFound,
			title:  "There is no such group",
			text:   "The group " + quote(name) + " does not exist, or this user may not see it.",
		}
	}
	notes := append(lossNotes(r, group, lag), lagNotes(lag, endsErr)...)
	if group.Streams != nil {
		return showStreamsGroup(r, streamsGroup{Group: group, lag: lag, query: r.URL.Query()}, notes)
	}
	p := groupPage{
		Group:      group,
		Epochs:     group.Type == admin.ConsumerGroup,
		Lag:        totalLag(lag),
		Notes:      notes,
		Partitions: newGroupPartitions(r.URL.Query(), lag),
		Plots:      r.groupPlots(name, group.Coordinator),
	}
	return r.show(page{title: name, tabs: groupTabs(r.URL, group), scripts: []string{"plot.js"}, content: p.html()})
}

// lossNotes says which records a group has lost to retention or DeleteRecords.
func lossNotes(r *request, group admin.Group, lag admin.GroupLag) (notes []string) {
	losses, unknownFacts := admin.GroupLosses(r.Context(), r.client, group, lag)
	shown, omitted := diagnose.Shorten(losses)
	for _, p := range shown {
		notes = append(notes, p.What+" "+p.Do)
	}
	return slices.Concat(notes, omitted, uncheckedNotes(unknownFacts))
}

// lagNotes says what a lag leaves out. endsErr says why the end offsets of some partitions are unknown.
func lagNotes(lag admin.GroupLag, endsErr error) (notes []string) {
	if omitted := lag.UncommittedText(); omitted != "" {
		notes = append(notes, omitted)
	}
	if lag.Err != nil {
		notes = append(notes, "The committed offsets are missing: "+explain(lag.Err)+".")
	}
	if endsErr != nil {
		notes = append(notes, "The ends of some partitions are missing: "+explain(endsErr)+".")
	}
	return notes
}

// groupPartitions is one page of the partitions of a group.
type groupPartitions struct {
	List *list
	Rows []admin.PartitionLag
}

// newGroupPartitions filters and sorts the partitions as the URL's query says, and keeps those of the current page.
func newGroupPartitions(query url.Values, lag admin.GroupLag) (p groupPartitions) {
	const defaultOrder = "topic"
	searchedText := func(p admin.PartitionLag) string { return p.Topic }
	p.Rows, p.List = choose("/group", query, lag.Partitions, searchedText, lagOrders, defaultOrder)
	return p
}

var lagOrders = map[string]order[admin.PartitionLag]{
	"topic": {compare: admin.PartitionLag.Compare},
	"lag":   bySize(admin.PartitionLag.Lag),
}
