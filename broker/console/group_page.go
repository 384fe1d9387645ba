package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
)

// groupPage is what group_page.templ shows.
type groupPage struct {
	Name                   string
	State                  string
	Protocol               string // classic or consumer
	Epochs                 bool   // the group has epochs and target assignments
	Epoch, AssignmentEpoch int32
	Assignor               string
	Broker                 int32 // the coordinator
	Lag                    int64
	Members                []memberRow
	List                   *list // of partitions
	Partitions             []lagRow
	Plots                  *plots
	Notes                  []string
}

type memberRow struct {
	ClientID   string
	MemberID   string
	InstanceID string
	Host       string
	Partitions int
	// In a group with the protocol consumer.
	Target  int // the number of partitions that it shall have
	Epoch   int32
	Classic bool
}

func memberRows(g admin.Group) (rows []memberRow) {
	for _, m := range g.Members {
		row := memberRow{ClientID: m.Client, MemberID: m.ID, InstanceID: m.InstanceID, Host: strings.TrimPrefix(m.Host, "/"), Epoch: m.Epoch, Classic: m.Classic}
		m.Assigned.Each(func(string, int32) { row.Partitions++ })
		m.Target.Each(func(string, int32) { row.Target++ })
		rows = append(rows, row)
	}
	return rows
}

// lagRow is a partition that a group reads.
type lagRow struct {
	Topic     string
	Partition int32
	Committed int64 // unknown if there is none
	End       int64
	Lag       int64
	Client    string // the client id and the host of the member that reads it; "" if nobody does
	Host      string
}

func showGroup(r *request) error {
	name := r.URL.Query().Get("id")
	var (
		reads     sync.WaitGroup
		group     admin.Group
		committed kadm.FetchOffsetsResponse
		p         = groupPage{Name: name, Lag: unknown}
	)
	reads.Go(func() { group = admin.DescribeGroups(r.Context(), r.client, name)[name] })
	reads.Go(func() { committed = r.admin.FetchManyOffsets(r.Context(), name)[name] })
	reads.Wait()
	missing := errors.Is(group.Err, kerr.GroupIDNotFound)
	if errors.Is(group.Err, kerr.CoordinatorNotAvailable) {
		return problem{status: http.StatusNotFound, title: "This group cannot be found", text: "No broker coordinates the group " + quote(name) + ". Either no group has ever existed here, or the leader of a partition of __consumer_offsets is missing."}
	} else if group.Err != nil && !missing {
		return group.Err
	}
	if group.Type == admin.ShareGroup {
		return r.redirect(address("/queue", nil, "id", name))
	}
	if committed.Err != nil {
		p.Notes = append(p.Notes, "The committed offsets are missing: "+explain(committed.Err)+".")
	}
	if missing && len(committed.Fetched) == 0 {
		return problem{status: http.StatusNotFound, title: "There is no such group", text: "The group " + quote(name) + " does not exist, or this user may not see it."}
	}
	p.State, p.Protocol, p.Assignor, p.Broker = group.State, group.Type, group.Assignor, group.Coordinator
	p.Epochs, p.Epoch, p.AssignmentEpoch = group.Type == admin.ConsumerGroup, group.Epoch, group.AssignmentEpoch
	p.Members = memberRows(group)
	rows := lagRows(committed.Fetched, group.Members)
	ends, err := readEndOffsets(r.Context(), r.admin, topicsOf(rows))
	if err != nil {
		p.Notes = append(p.Notes, "The ends of some partitions are missing: "+explain(err)+".")
	}
	for i := range rows {
		row := &rows[i]
		if end, known := ends[row.Topic][row.Partition]; known {
			row.End = end
		}
		if row.Lag = ends.lagOf(row.Topic, row.Partition, row.Committed); row.Lag >= 0 {
			p.Lag = max(p.Lag, 0) + row.Lag
		}
	}
	var l *list
	p.Partitions, l = choose("/group", r.URL.Query(), rows, func(r lagRow) string { return r.Topic }, lagOrders, "topic")
	l.SearchLabel = "Topic contains"
	p.List = l
	p.Plots = r.groupPlots(name, p.Broker)
	return r.show(page{title: name, scripts: []string{"plot.js"}, content: p.html()})
}

// lagOrders are the columns by which the partitions of a group can be sorted.
var lagOrders = map[string]order[lagRow]{
	"topic": {compare: compareLagRows},
	"lag":   bySize(func(r lagRow) int64 { return r.Lag }),
}

func compareLagRows(a, b lagRow) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// lagRows returns the partitions for which offsets are committed or that members read, in order.
func lagRows(committed kadm.OffsetResponses, members []admin.GroupMember) []lagRow {
	type place struct {
		topic     string
		partition int32
	}
	byPlace := map[place]*lagRow{}
	at := func(topic string, partition int32) *lagRow {
		row := byPlace[place{topic, partition}]
		if row == nil {
			row = &lagRow{Topic: topic, Partition: partition, Committed: unknown, End: unknown}
			byPlace[place{topic, partition}] = row
		}
		return row
	}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil {
			at(o.Topic, o.Partition).Committed = o.At
		}
	})
	for _, m := range members {
		m.Assigned.Each(func(topic string, partition int32) {
			row := at(topic, partition)
			row.Client, row.Host = m.Client, strings.TrimPrefix(m.Host, "/")
		})
	}
	rows := make([]lagRow, 0, len(byPlace))
	for _, row := range byPlace {
		rows = append(rows, *row)
	}
	slices.SortFunc(rows, compareLagRows)
	return rows
}

// topicsOf returns the topics of rows, which are sorted by topic.
func topicsOf(rows []lagRow) []string {
	var topics []string
	for _, row := range rows {
		if len(topics) == 0 || topics[len(topics)-1] != row.Topic {
			topics = append(topics, row.Topic)
		}
	}
	return topics
}

// endOffsets are the next offsets of topics, by name and partition.
type endOffsets map[string]map[int32]int64

func readEndOffsets(ctx context.Context, admin *kadm.Client, topics []string) (endOffsets, error) {
	if len(topics) == 0 {
		return nil, nil // without topics, the client would list all
	}
	ends := endOffsets{}
	for _, topic := range topics {
		ends[topic] = map[int32]int64{}
	}
	listed, err := admin.ListEndOffsets(ctx, topics...)
	listed.Each(func(o kadm.ListedOffset) {
		if o.Err == nil && o.Partition >= 0 {
			ends[o.Topic][o.Partition] = o.Offset
		}
	})
	return ends, err
}

// lagOf returns how far a committed offset is behind the end of its partition.
func (e endOffsets) lagOf(topic string, partition int32, committed int64) int64 {
	end, known := e[topic][partition]
	if !known || committed < 0 {
		return unknown
	}
	return max(end-committed, 0)
}
