package replica

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file ends the doubt about a follower's log once the log is complete again. That needs two things: the log does not diverge
// from the leader's, and it reaches an end offset that the leader has reported after the loss. The follower asks for that offset
// in a separate request, because fetch responses do not mention idle partitions, and their high watermark may be old.

// doubtCheckInterval is the shortest time between two requests for the end of a leader's log.
const doubtCheckInterval = time.Second

// doubtCheck is the state of that check for one partition under one leader.
type doubtCheck struct {
	logsMatch bool      // the leader has answered a fetch without reporting a divergence
	askedAt   time.Time // when the leader was last asked for its log end offset
	leaderEnd int64     // −1 until the leader has responded
}

// watchDoubt hands a partition to checkDoubts if its log is in doubt. It is called for a new role and after a truncation.
func (f *fetcher) watchDoubt(fp *fetchedPartition) {
	if fp.partition.shared.doubts.of(fp.role.log) != replicastatus.NoDoubt {
		f.inDoubt[fp] = &doubtCheck{leaderEnd: -1}
	}
}

// checkDoubts ends the doubts about the logs that have caught up. It is called after a response. An error means that
// the connection has failed.
func (f *fetcher) checkDoubts(ctx context.Context) error {
	if len(f.inDoubt) == 0 {
		return nil
	}
	f.matchIdleLogs()
	if err := f.askLeaderEnds(ctx); err != nil {
		return err
	}
	for fp, check := range f.inDoubt {
		if check.logsMatch && check.leaderEnd >= 0 && fp.role.log.EndOffset() >= check.leaderEnd {
			f.endDoubt(fp)
		}
	}
	return nil
}

// matchIdleLogs sets logsMatch for the idle partitions, which a fetch response omits. The leader would have reported a divergence even
// for those, and the follower would have truncated its log. So the logs match if the partition is in the fetch session, and its log
// has not moved since the last fetch request.
func (f *fetcher) matchIdleLogs() {
	for fp, check := range f.inDoubt {
		if !check.logsMatch && fp.inSession {
			check.logsMatch = fp.role.position() == fp.sentPosition
		}
	}
}

// endDoubt ends the doubt about a log that has caught up, unless the replica has another role by now.
func (f *fetcher) endDoubt(fp *fetchedPartition) {
	delete(f.inDoubt, fp)
	lostBelow := fp.role.log.LostBelow() // the high watermark before the loss; 0 if no committed record was missing
	end := fp.role.log.EndOffset()
	ended := fp.partition.replicator.endDoubt(fp.role)
	if ended && lostBelow > end {
		f.logger.Warn("committed records are gone: the leader does not have them either",
			"partition", fp.partition.tp.String(), "records", lostBelow-end, "from", end)
	}
}

// askLeaderEnds asks for the log end offsets that are still unknown, in one request. It uses OffsetForLeaderEpoch, because the
// end of the current leader epoch is the end of the log. For ListOffsets, a Kafka broker would demand a right to the topic.
func (f *fetcher) askLeaderEnds(ctx context.Context) error {
	asked := map[protocol.TopicPartition]*fetchedPartition{}
	epochs := leaderEpochs{}
	now := time.Now()
	for fp, check := range f.inDoubt {
		if check.logsMatch && check.leaderEnd < 0 && now.Sub(check.askedAt) >= doubtCheckInterval {
			check.askedAt = now
			asked[fp.partition.tp] = fp
			epochs[fp.partition.tp] = fp.role.leaderEpoch
		}
	}
	if len(asked) == 0 {
		return nil
	}
	// The request names two epochs for each partition: the current one, and the one whose end is wanted. Here they are the same.
	askForCurrentEpoch := func(epoch int32) (current, wanted int32) { return epoch, epoch }
	req := epochRequest(f.pool.broker, epochs, askForCurrentEpoch)
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	req.Version = maxOffsetForLeaderEpochVersion
	resp.Version = maxOffsetForLeaderEpochVersion
	const maxWait = 0 // unlike a fetch, this request does not wait at the leader
	if err := f.conn.RoundTrip(ctx, req, resp, maxWait); err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, q := range topic.Partitions {
			fp := asked[protocol.TopicPartition{Topic: topic.Topic, Partition: q.Partition}]
			if fp != nil && q.ErrorCode == 0 {
				f.onLeaderEnd(fp, q.EndOffset)
			}
		}
	}
	return nil
}

// onLeaderEnd stores the leader's log end offset. The answer also proves that the partition has a working leader. So if this replica is
// elected later, its wait for absent replicas must count from 0, and not from an earlier election.
func (f *fetcher) onLeaderEnd(fp *fetchedPartition, end int64) {
	f.inDoubt[fp].leaderEnd = end
	fp.partition.roleState.electionStopwatch.reset()
}
