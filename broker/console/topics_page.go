package console

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
)

// topicsPage is what topics_page.templ shows.
type topicsPage struct {
	List    *list
	Topics  []topicRow
	Total   int
	Notes   []string
	HasSize bool
}

type topicRow struct {
	topicSummary
	Records int64
}

func bySize[T any](size func(T) int64) order[T] {
	return order[T]{compare: func(a, b T) int { return cmp.Compare(size(a), size(b)) }, down: true}
}

// topicOrders are the columns by which the list of topics can be sorted.
var topicOrders = map[string]order[topicSummary]{
	"name": {compare: func(a, b topicSummary) int {
		if a.Internal != b.Internal {
			if a.Internal {
				return 1 // few look for them
			}
			return -1
		}
		return cmp.Compare(a.Name, b.Name)
	}},
	"partitions": bySize(func(t topicSummary) int64 { return int64(t.Partitions) }),
	"replicas":   bySize(func(t topicSummary) int64 { return int64(t.Replicas) }),
	"size":       bySize(func(t topicSummary) int64 { return t.Bytes }),
	"state": {down: true, compare: func(a, b topicSummary) int {
		return cmp.Or(cmp.Compare(a.Offline, b.Offline), cmp.Compare(a.Unreachable, b.Unreachable), cmp.Compare(a.Behind, b.Behind))
	}},
}

func showTopics(r *request) error {
	o, err := r.overview()
	if err != nil {
		return err
	}
	rows, l := choose("/topics", r.URL.Query(), o.Topics, func(t topicSummary) string { return t.Name }, topicOrders, "name")
	l.SearchLabel = "Name contains"
	p := topicsPage{List: l, Total: len(o.Topics), Notes: o.Notes, HasSize: len(o.Dirs) > 0}
	var names []string
	for _, t := range rows {
		p.Topics = append(p.Topics, topicRow{topicSummary: t, Records: unknown})
		names = append(names, t.Name)
	}
	offsets, notes := r.offsets(names...)
	p.Notes = append(p.Notes[:len(p.Notes):len(p.Notes)], notes...) // the notes of the overview are shared
	for i := range p.Topics {
		p.Topics[i].Records = offsets.records(names[i])
	}
	return r.show(page{title: "Topics", content: p.html()})
}

// offsets has the first and the next offsets of topics.
type offsets struct{ start, end kadm.ListedOffsets }

// offsets returns the offsets of topics. Those of partitions that do not respond are missing.
func (r *request) offsets(topics ...string) (o offsets, notes []string) {
	if len(topics) == 0 {
		return o, nil
	}
	started := make(chan error, 1)
	go func() {
		var err error
		o.start, err = r.admin.ListStartOffsets(r.Context(), topics...)
		started <- err
	}()
	end, err := r.admin.ListEndOffsets(r.Context(), topics...)
	err = cmp.Or(<-started, err)
	o.end = end
	if err != nil {
		notes = append(notes, "The offsets of some partitions are missing: "+explain(err)+".")
	}
	return o, notes
}

// at returns an offset, or unknown.
func at(offsets kadm.ListedOffsets, topic string, partition int32) int64 {
	o, ok := offsets.Lookup(topic, partition)
	if !ok || o.Err != nil {
		return unknown
	}
	return o.Offset
}

// records returns how many offsets a topic has. It has fewer records if it is compacted or has
// transactions.
func (o offsets) records(topic string) int64 {
	sum := int64(unknown)
	for partition := range o.end[topic] {
		start, end := at(o.start, topic, partition), at(o.end, topic, partition)
		if start >= 0 && end >= start {
			sum = max(sum, 0) + end - start
		}
	}
	return sum
}
