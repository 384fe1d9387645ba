package lag

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/state"
)

// QueueReporter reports on the share groups that this broker coordinates.
type QueueReporter struct {
	*Reporter
	States   *state.Client
	BrokerID int32
	// Status returns a group's status in each partition that this broker leads, such as how many records are in flight.
	Status func(group string) []sharestatus.Partition
}

// Queue is a share group with its lag. The start offset of a share-partition is the offset below which the group is done with
// all records.
type Queue struct {
	Group   string
	Workers int // the number of members
	// Lags is sorted by partition. In each entry, the field Committed is the start offset, and the field Lag counts the unfinished
	// records from that offset on. Both are Unknown before the group's first fetch.
	Lags []Lag
}

// Queues returns the share groups, sorted by name. If a broker does not respond before ctx ends, the lag of
// its partitions is Unknown.
func (r *QueueReporter) Queues(ctx context.Context) []Queue {
	queues, lags, ends := r.list() // lags points into queues, so filling in lags completes queues
	type result struct {
		lag *Lag
		state.Summary
		ok bool
	}
	// Ask the share coordinators for the start offsets, and meanwhile the leaders for the end offsets.
	results := make(chan result, len(lags)) // has room for all, so that a sender does not block after Queues has returned
	r.askSummaries(slices.Collect(maps.Keys(lags)), func(key state.Key, s state.Summary, ok bool) {
		results <- result{lag: lags[key], Summary: s, ok: ok}
	})
	r.FetchEnds(ctx, ends)
	summaries := map[*Lag]state.Summary{}
	pendingCount := len(lags)
	for pendingCount > 0 {
		if len(results) == 0 && ctx.Err() != nil {
			break // after the end of ctx, take only the results that have already arrived
		}
		select {
		case got := <-results:
			pendingCount--
			if end := ends[got.lag.TopicPartition]; got.ok && end != Unknown {
				got.lag.End = end
				summaries[got.lag] = got.Summary
			}
		case <-ctx.Done():
		}
	}
	setQueueLags(summaries, r.Gaps(ctx, laggingQueuePartitions(summaries)))
	return queues
}

// list returns the share groups, sorted by name, with all offsets Unknown. lags points into queues, so that the caller can
// fill in each share-partition. ends has an Unknown end offset for each partition that a group reads.
func (r *QueueReporter) list() (queues []Queue, lags map[state.Key]*Lag, ends map[protocol.TopicPartition]int64) {
	lags = map[state.Key]*Lag{}
	ends = map[protocol.TopicPartition]int64{}
	snapshot := r.View.Snapshot()
	for _, g := range r.Groups.ShareGroups() {
		q := Queue{Group: g.ID, Workers: g.Members}
		keys := map[protocol.TopicPartition]state.Key{}
		for _, key := range g.Partitions {
			if topic, exists := snapshot.TopicByID(key.TopicID); exists {
				tp := protocol.TopicPartition{Topic: topic.Name, Partition: key.Partition}
				q.Lags = append(q.Lags, Lag{Group: g.ID, TopicPartition: tp, Committed: Unknown, End: Unknown, Lag: Unknown})
				keys[tp] = key
				ends[tp] = Unknown
			}
		}
		slices.SortFunc(q.Lags, func(a, b Lag) int { return a.TopicPartition.Compare(b.TopicPartition) })
		for i := range q.Lags {
			lags[keys[q.Lags[i].TopicPartition]] = &q.Lags[i]
		}
		queues = append(queues, q)
	}
	return queues, lags, ends
}

// askSummaries asks the share coordinators for the summaries, which have the start offsets. It does not wait. It calls respond
// once for each key, with false if the read has failed.
func (r *QueueReporter) askSummaries(keys []state.Key, respond func(state.Key, state.Summary, bool)) {
	for _, key := range keys {
		r.States.ReadSummary(key, func(s state.Summary, err error) { respond(key, s, err == nil) })
	}
}

// laggingQueuePartitions returns the partitions in which a lag may include a gap. Each Lag must have its End.
func laggingQueuePartitions(summaries map[*Lag]state.Summary) (partitions []protocol.TopicPartition) {
	for l, s := range summaries {
		if s.StartOffset >= 0 && mayHaveGap(s.StartOffset, l.End) {
			partitions = append(partitions, l.TopicPartition)
		}
	}
	return partitions
}

// setQueueLags sets the lag of each share-partition, unless its group has never fetched. Each Lag must have its End.
func setQueueLags(summaries map[*Lag]state.Summary, gaps map[protocol.TopicPartition]record.Gaps) {
	for l, s := range summaries {
		if s.StartOffset >= 0 {
			l.Committed = s.StartOffset
			l.Lag = s.Lag(l.End, gaps[l.TopicPartition])
		}
	}
}
