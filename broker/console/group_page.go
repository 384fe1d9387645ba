package console

import (
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
)

// groupPage is what group_page.templ shows.
type groupPage struct {
	admin.Group
	Epochs     bool // the group has epochs and target assignments
	Lag        lagSum
	List       *list // of partitions
	Partitions []admin.PartitionLag
	Plots      *plots
	Notes      []string
}

// hostOf returns the address of a member without the slash that Kafka puts before it.
func hostOf(m admin.GroupMember) string { return strings.TrimPrefix(m.Host, "/") }

func showGroup(r *request) error {
	name := r.URL.Query().Get("id")
	group := admin.DescribeGroup(r.Context(), r.client, name)
	if errors.Is(group.Err, kerr.CoordinatorNotAvailable) {
		return problem{status: http.StatusNotFound, title: "This group cannot be found", text: "No broker coordinates the group " + quote(name) + ". Either no group has ever existed here, or the leader of a partition of __consumer_offsets is missing."}
	} else if group.Err != nil && !group.Missing() {
		return group.Err
	}
	if group.IsQueue() {
		return r.redirect(address("/queue", nil, "id", name))
	}
	lags, err := admin.Lags(r.Context(), r.admin, group)
	lag := lags[0]
	if group.Missing() && len(lag.Partitions) == 0 {
		return problem{status: http.StatusNotFound, title: "There is no such group", text: "The group " + quote(name) + " does not exist, or this user may not see it."}
	}
	p := groupPage{Group: group, Epochs: group.Type == admin.ConsumerGroup, Lag: totalLag(lag)}
	if omitted := lag.UncommittedText(); omitted != "" {
		p.Notes = append(p.Notes, omitted)
	}
	if lag.Err != nil {
		p.Notes = append(p.Notes, "The committed offsets are missing: "+explain(lag.Err)+".")
	}
	if err != nil {
		p.Notes = append(p.Notes, "The ends of some partitions are missing: "+explain(err)+".")
	}
	p.Partitions, p.List = choose("/group", r.URL.Query(), lag.Partitions, func(p admin.PartitionLag) string { return p.Topic }, lagOrders, "topic")
	p.List.SearchLabel = "Topic contains"
	p.Plots = r.groupPlots(name, group.Coordinator)
	return r.show(page{title: name, scripts: []string{"plot.js"}, content: p.html()})
}

// lagOrders are the columns by which the partitions of a group can be sorted.
var lagOrders = map[string]order[admin.PartitionLag]{
	"topic": {compare: admin.PartitionLag.Compare},
	"lag":   bySize(admin.PartitionLag.Lag),
}
