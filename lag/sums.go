package lag

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

// Sums keeps the total lag of each group, and updates it incrementally. An update reads the offsets only of the groups that
// have committed since the last one. It recomputes the totals only of those groups, and of the groups whose topics have new
// records. It must still ask the leaders for the end of every partition, because leaders do not announce new records.
//
// A Sums is not safe for concurrent use. A coordinator can have only one, because an update consumes its list of changed groups.
type Sums struct {
	reporter *Reporter
	groups   map[string]*summedGroup
	topics   map[string]*summedTopic
}

// A summedGroup points to the partitions in which it has offsets, and these point to their topics. A topic points back to its
// groups, so that a new end in a partition shows which totals must be recomputed.
type summedGroup struct {
	id      string
	offsets []summedOffset
	lag     int64
	known   bool // an update has returned the lag
}

type summedOffset struct {
	partition *summedPartition
	committed int64
}

type summedTopic struct {
	name       string
	partitions map[int32]*summedPartition
	readers    map[*summedGroup]struct{} // the groups with an offset in the topic
}

type summedPartition struct {
	topic   *summedTopic
	number  int32
	readers int32 // the number of groups with an offset in the partition
	end     int64 // the high watermark, or Unknown (−1) if the leader has not responded to the last update
	gaps    record.Gaps
}

// NewSums returns the sums of the reporter's groups. It reads nothing before the first update.
func NewSums(r *Reporter) *Sums {
	return &Sums{reporter: r, groups: map[string]*summedGroup{}, topics: map[string]*summedTopic{}}
}

// Update returns the lags that are new or have changed since the last update, and the groups that have lost their
// last offset or have moved to another broker. A lag leaves out the partitions whose leaders do not respond before
// ctx ends. It is Unknown if no leader responds.
func (s *Sums) Update(ctx context.Context) (lags map[string]int64, gone []string) {
	touched := map[*summedGroup]struct{}{} // the groups whose totals must be recomputed
	s.reporter.Groups.ChangedOffsets(func(id string, offsets []group.CommittedOffset) {
		g := s.groups[id]
		if g == nil && len(offsets) == 0 { // no offsets means that the group is gone; it has no entry here to remove
			return
		}
		if g == nil {
			g = &summedGroup{id: id}
			s.groups[id] = g
		}
		s.setOffsets(g, offsets)
		touched[g] = struct{}{}
	})
	for t := range s.fetchEnds(ctx) {
		for g := range t.readers {
			touched[g] = struct{}{}
		}
	}
	s.updateGaps(ctx, touched)
	lags = map[string]int64{}
	for g := range touched {
		lag := g.sum()
		switch {
		case len(g.offsets) == 0:
			delete(s.groups, g.id)
			gone = append(gone, g.id)
		case lag != g.lag || !g.known:
			g.lag = lag
			g.known = true
			lags[g.id] = lag
		}
	}
	return lags, gone
}

// setOffsets replaces the offsets of a group, and forgets the partitions and topics that no group reads any more.
func (s *Sums) setOffsets(g *summedGroup, offsets []group.CommittedOffset) {
	old := g.offsets
	for _, o := range old {
		delete(o.partition.topic.readers, g)
	}
	// Count the new offsets before the old ones are subtracted. A partition that is in both then survives, with its known end.
	g.offsets = make([]summedOffset, len(offsets))
	for i := range offsets {
		p := s.partition(offsets[i].TopicPartition)
		p.readers++
		p.topic.readers[g] = struct{}{}
		g.offsets[i] = summedOffset{p, offsets[i].Offset}
	}
	for _, o := range old {
		p := o.partition
		p.readers--
		if p.readers == 0 {
			delete(p.topic.partitions, p.number)
		}
		if len(p.topic.partitions) == 0 {
			delete(s.topics, p.topic.name)
		}
	}
}

// partition returns the entry of a partition, and creates it if necessary.
func (s *Sums) partition(tp protocol.TopicPartition) *summedPartition {
	t := s.topics[tp.Topic]
	if t == nil {
		t = &summedTopic{name: tp.Topic, partitions: map[int32]*summedPartition{}, readers: map[*summedGroup]struct{}{}}
		s.topics[tp.Topic] = t
	}
	p := t.partitions[tp.Partition]
	if p == nil {
		p = &summedPartition{topic: t, number: tp.Partition, end: Unknown}
		t.partitions[tp.Partition] = p
	}
	return p
}

// fetchEnds brings the ends of all partitions up to date, and returns the topics in which one has changed.
func (s *Sums) fetchEnds(ctx context.Context) (changed map[*summedTopic]struct{}) {
	var partitions []protocol.TopicPartition
	for _, t := range s.topics {
		for number := range t.partitions {
			partitions = append(partitions, protocol.TopicPartition{Topic: t.name, Partition: number})
		}
	}
	changed = map[*summedTopic]struct{}{}
	var mu sync.Mutex // guards changed and the ends
	wait := s.reporter.ask(ctx, replica.Latest, partitions, func(tp protocol.TopicPartition, end int64, ok bool) {
		if !ok {
			end = Unknown
		}
		mu.Lock()
		defer mu.Unlock()
		p := s.partition(tp)
		if p.end != end {
			p.end = end
			changed[p.topic] = struct{}{}
		}
	})
	wait()
	return changed
}

// updateGaps brings the gaps up to date where one of the groups is far behind. It adds the readers of changed topics to groups.
func (s *Sums) updateGaps(ctx context.Context, groups map[*summedGroup]struct{}) {
	lagging := map[protocol.TopicPartition]*summedPartition{}
	for g := range groups {
		for _, o := range g.offsets {
			if p := o.partition; len(p.gaps) > 0 || mayHaveGap(o.committed, p.end) {
				lagging[protocol.TopicPartition{Topic: p.topic.name, Partition: p.number}] = p
			}
		}
	}
	gaps := s.reporter.Gaps(ctx, slices.Collect(maps.Keys(lagging)))
	for tp, p := range lagging {
		if !slices.Equal(p.gaps, gaps[tp]) {
			p.gaps = gaps[tp]
			maps.Copy(groups, p.topic.readers)
		}
	}
}

// sum adds up the lags in the partitions whose ends are known. It returns Unknown if there is no such partition.
func (g *summedGroup) sum() int64 {
	sum := int64(0)
	anyKnown := false
	for _, o := range g.offsets {
		if end := o.partition.end; end != Unknown {
			sum += o.partition.gaps.Between(o.committed, end)
			anyKnown = true
		}
	}
	if !anyKnown {
		return Unknown
	}
	return sum
}
