package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// mirrorsPage shows one mirror, and links to the others.
type mirrorsPage struct {
	Choices  []linkView
	Mirror   *mirrors.Mirror // nil if there is none
	Progress mirrors.Progress
	List     *list
	Rows     []mirrors.Row // the topics on the current page
}

var mirrorOrders = map[string]order[mirrors.Row]{
	"name":    {compare: func(a, b mirrors.Row) int { return cmp.Compare(a.Topic, b.Topic) }},
	"state":   {down: true, compare: func(a, b mirrors.Row) int { return cmp.Compare(mirrorUrgency(a.State), mirrorUrgency(b.State)) }},
	"lag":     {down: true, compare: func(a, b mirrors.Row) int { return cmp.Compare(a.LagRecords, b.LagRecords) }},
	"seconds": {down: true, compare: func(a, b mirrors.Row) int { return cmp.Compare(a.LagSeconds, b.LagSeconds) }},
}

// mirrorClass returns the CSS class for the state of a topic.
func mirrorClass(s mirrorstatus.State) string {
	switch {
	case s.NeedsOperator():
		return "bad"
	case s == mirrorstatus.Following:
		return "ok"
	case s == mirrorstatus.Promoted, s == mirrorstatus.Fenced: // this or another cluster has taken over, so nothing is copied
		return "idle"
	}
	return "warn"
}

// mirrorUrgency ranks a state by its class. The worst state has the highest rank.
func mirrorUrgency(s mirrorstatus.State) int {
	return slices.Index([]string{"idle", "ok", "warn", "bad"}, mirrorClass(s))
}

func formatWholeSeconds(n int64) string {
	if n == unknown {
		return formatCount(n) // a dash
	}
	return formatDuration(time.Duration(n) * time.Second)
}

func showMirrors(r *request) error {
	all, err := readMirrors(r)
	if err != nil {
		return err
	}
	var p mirrorsPage
	name := r.URL.Query().Get("name")
	for _, m := range all {
		name = cmp.Or(name, m.Name) // without a name, the page shows the first mirror
		if name == m.Name {
			p.Mirror = m
			p.Progress = m.Progress()
			topicOf := func(row mirrors.Row) string { return row.Topic }
			p.Rows, p.List = choose(mirrorsSection.Path, r.URL.Query(), m.Rows(), topicOf, mirrorOrders, "state")
			p.List.SearchLabel = "Topic contains"
		}
		p.Choices = append(p.Choices, linkView{Title: m.Name, Address: address(mirrorsSection.Path, nil, "name", m.Name), Current: name == m.Name})
	}
	if p.Mirror == nil && name != "" {
		return problem{status: http.StatusNotFound, title: "There is no such mirror", text: "The mirror " + quote(name) + " does not exist."}
	}
	return r.show(page{title: mirrorsSection.Title, content: p.html()})
}

// readMirrors returns the mirrors with the topics and groups that the user may see. The session caches them for keepTime.
func readMirrors(r *request) ([]*mirrors.Mirror, error) {
	read := func(ctx context.Context) ([]*mirrors.Mirror, error) { return mirrors.All(ctx, r.client) }
	return r.session.mirrors.get(r.Context(), keepTime, read)
}
