package lag

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A lag leaves out the gaps of a partition (record.Gap). Most clients commit only after a record, so a group that has read everything
// would otherwise seem far behind until the next record comes. A partition's leader is asked for its gaps only if a lag is large, and
// again in each new leader epoch.

// gapsTimeout limits the wait for the leaders. A lag is too high until its leader has responded.
const gapsTimeout = time.Second

// gapsMaxAge is the time after which a leader is asked again in the same epoch, because a mirror copies gaps at any time.
const gapsMaxAge = 5 * time.Minute

// gapCache has the gaps that other leaders have reported.
type gapCache struct {
	mu    sync.Mutex
	known map[leaderTerm]reportedGaps
}

type reportedGaps struct {
	gaps record.Gaps
	at   time.Time
}

// leaderTerm is one leader epoch of a partition.
type leaderTerm struct {
	protocol.TopicPartition
	topicID       protocol.TopicID
	leader, epoch int32
}

func termOf(snapshot *cluster.Snapshot, tp protocol.TopicPartition) (term leaderTerm, hasLeader bool) {
	t, topicExists := snapshot.Topic(tp.Topic)
	p, exists := snapshot.Partition(tp)
	if !topicExists || !exists || p.Leader < 0 {
		return leaderTerm{}, false
	}
	return leaderTerm{TopicPartition: tp, topicID: t.ID, leader: p.Leader, epoch: p.LeaderEpoch}, true
}

func (c *gapCache) get(term leaderTerm) (gaps record.Gaps, isRecent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.known[term]
	return known.gaps, time.Since(known.at) < gapsMaxAge
}

// add adds reported gaps, and forgets the terms that have ended.
func (c *gapCache) add(snapshot *cluster.Snapshot, reported map[leaderTerm]record.Gaps) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil {
		c.known = map[leaderTerm]reportedGaps{}
	}
	maps.DeleteFunc(c.known, func(term leaderTerm, _ reportedGaps) bool {
		current, _ := termOf(snapshot, term.TopicPartition)
		return term != current
	})
	now := time.Now()
	for term, gaps := range reported {
		c.known[term] = reportedGaps{gaps: gaps, at: now}
	}
}

// Gaps returns the gaps of partitions, as far as their leaders report them in time. A partition may be named twice.
func (r *Reporter) Gaps(ctx context.Context, partitions []protocol.TopicPartition) map[protocol.TopicPartition]record.Gaps {
	return r.gaps(ctx, partitions, func(protocol.TopicPartition) bool { return true })
}

// gaps is Gaps, but sends no request for a partition that mayAsk rules out.
func (r *Reporter) gaps(
	ctx context.Context, partitions []protocol.TopicPartition, mayAsk func(protocol.TopicPartition) bool,
) map[protocol.TopicPartition]record.Gaps {
	found := map[protocol.TopicPartition]record.Gaps{}
	snapshot := r.View.Snapshot()
	var unknown []leaderTerm
	for _, tp := range partitions {
		term, hasLeader := termOf(snapshot, tp)
		gaps, isKnown := r.ownGaps(tp)
		if !isKnown {
			gaps, isKnown = r.gapCache.get(term)
		}
		if len(gaps) > 0 {
			found[tp] = gaps
		}
		if !isKnown && hasLeader && mayAsk(tp) {
			unknown = append(unknown, term)
		}
	}
	if len(unknown) == 0 {
		return found
	}
	reported := r.askForGaps(ctx, unknown)
	r.gapCache.add(snapshot, reported)
	for term, gaps := range reported {
		found[term.TopicPartition] = gaps
	}
	return found
}

// ownGaps returns the gaps of a partition that this broker leads.
func (r *Reporter) ownGaps(tp protocol.TopicPartition) (gaps record.Gaps, isKnown bool) {
	if r.Replicas == nil {
		return nil, false
	}
	gaps, err := r.Replicas.Gaps(tp)
	return gaps, err == nil
}

// askForGaps asks the leaders. The result lacks the terms for which it is worth asking again.
func (r *Reporter) askForGaps(ctx context.Context, terms []leaderTerm) map[leaderTerm]record.Gaps {
	ctx, cancel := context.WithTimeout(ctx, gapsTimeout)
	defer cancel()
	results := askLeaders[record.Gaps](ctx, r, replicastatus.GapsName, terms)
	reported := map[leaderTerm]record.Gaps{}
	for _, term := range terms {
		result := results[term.leader][term.Topic]
		gaps, isListed := result.Report[term.Partition]
		if isListed || errors.Is(result.Err, report.ErrMissing) { // Kafka has no such report
			reported[term] = gaps
		}
	}
	return reported
}

// askLeaders asks the leaders of terms for a report that has a T for each partition. The result is by leader and topic.
func askLeaders[T any](
	ctx context.Context, r *Reporter, name string, terms []leaderTerm,
) map[int32]map[string]report.Result[map[int32]T] {
	topics := map[int32][]string{}
	for _, term := range terms {
		topics[term.leader] = append(topics[term.leader], term.Topic)
	}
	for leader, names := range topics {
		slices.Sort(names)
		topics[leader] = slices.Compact(names)
	}
	return report.AskBrokers[map[int32]T](ctx, r.senderTo, kmsg.ConfigResourceTypeTopic, name, topics)
}

func (r *Reporter) senderTo(broker int32) report.Send {
	return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return r.Peers.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForReports}, req)
	}
}

// mayHaveGap reports whether the offsets from committed to end are so many that it is worth asking for gaps.
func mayHaveGap(committed, end int64) bool {
	return end != Unknown && end-committed >= replicastatus.AskForGapsAt
}
