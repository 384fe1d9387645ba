package console

import (
	"cmp"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/admin"
)

type topicsPage struct {
	List   *list
	Topics []topicRow
	Notes  []string
}

type topicRow struct {
	topicSummary
	Records int64
	Tiers   *tiers // where the records of a topic with tiered storage are; nil for other topics
}

// bySize returns the order of a column of numbers. The field down makes the largest come first by default.
func bySize[T any](size func(T) int64) order[T] {
	return order[T]{compare: func(a, b T) int { return cmp.Compare(size(a), size(b)) }, down: true}
}

var topicOrders = map[string]order[topicSummary]{
	"name": {compare: func(a, b topicSummary) int {
		if a.Internal != b.Internal {
			if a.Internal {
				return 1 // internal topics come last
			}
			return -1
		}
		return cmp.Compare(a.Name, b.Name)
	}},
	"partitions": bySize(func(t topicSummary) int64 { return int64(t.Partitions) }),
	"replicas":   bySize(func(t topicSummary) int64 { return int64(t.Replicas) }),
	"size":       bySize(func(t topicSummary) int64 { return t.Bytes }),
	// The worst topic comes first. The three fields count its partitions without a leader, with a replica on a broker that
	// does not respond, and with a replica that is not in sync.
	"state": {down: true, compare: func(a, b topicSummary) int {
		return cmp.Or(cmp.Compare(a.Offline, b.Offline), cmp.Compare(a.Unreachable, b.Unreachable), cmp.Compare(a.Behind, b.Behind))
	}},
}

// showTopics shows one page of the list of topics. It reads offsets and tiered storage only for the topics on that page.
func showTopics(r *request) error {
	o, err := r.cluster().overview(r.Context())
	if err != nil {
		return err
	}
	rows, l := choose("/topics", r.URL.Query(), o.Topics, func(t topicSummary) string { return t.Name }, topicOrders, "name")
	var names []string
	for _, t := range rows {
		names = append(names, t.Name)
	}
	var tiered map[string]*tiers
	var reading sync.WaitGroup
	reading.Go(func() { tiered = r.tiers(names...) })
	logs, notes := r.logs(names...)
	reading.Wait()
	p := topicsPage{List: l, Notes: slices.Concat(o.Notes, notes)}
	for _, t := range rows {
		p.Topics = append(p.Topics, topicRow{topicSummary: t, Records: logs.Records(t.Name), Tiers: tiered[t.Name]})
	}
	return r.show(page{title: "Topics", content: p.html()})
}

// logs returns the start and end offsets of the topics' partitions. If some are missing, a note says why.
func (r *request) logs(topics ...string) (logs admin.Logs, notes []string) {
	logs = admin.ListLogs(r.Context(), r.admin, topics...)
	if logs.Err != nil {
		notes = append(notes, "The offsets of some partitions are missing: "+explain(logs.Err)+".")
	}
	return logs, notes
}
