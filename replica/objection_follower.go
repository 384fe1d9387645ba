package replica

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A follower that is told to truncate committed records first "objects": it sends the leader a description of its log. The request
// asks where the current leader epoch ends, and a tagged field has the description (objection_leader.go).
//
// A leader that upholds the objection stops leading, and so responds with an error. Any leader that responds with an offset
// "overrules" it, also Kafka, which ignores the field. The follower then fetches again, and obeys.

// maxObjections is the most partitions in one request.
const maxObjections = 1000

// objects reports whether the follower objects to a truncation at this offset. If so, it queues the objection for sendObjections.
func (f *fetcher) objects(fp *fetchedPartition, offset int64) bool {
	log := fp.role.log
	if fp.isOverruled || offset >= log.CommittedOffset() || log.MirrorState().IsDiscarding() {
		return false
	}
	if fp.partition.replicator.checkRestore(log, fp.role.leaderEpoch, offset) != nil { // it truncates nothing, and an operator decides
		return false
	}
	if log.Checker().VerifyEpochs(offset) != nil { // it truncates nothing, and a damaged log cannot describe itself
		return false
	}
	f.objections = append(f.objections, fp)
	return true
}

// sendObjections sends the queued objections. An error means that the connection has failed, which overrules nothing.
func (f *fetcher) sendObjections(ctx context.Context) error {
	queued := f.objections
	f.objections = nil
	for some := range slices.Chunk(queued, maxObjections) {
		asked := map[protocol.TopicPartition]*fetchedPartition{}
		for _, fp := range some {
			asked[fp.partition.tp] = fp
		}
		resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
		resp.Version = maxOffsetForLeaderEpochVersion
		const maxWait = 0 // unlike a fetch, this request does not wait at the leader
		if err := f.conn.RoundTrip(ctx, f.objectionRequest(asked), resp, maxWait); err != nil {
			return err
		}
		f.applyVerdicts(asked, resp)
	}
	return nil
}

func (f *fetcher) objectionRequest(asked map[protocol.TopicPartition]*fetchedPartition) *kmsg.OffsetForLeaderEpochRequest {
	epochs := leaderEpochs{}
	for tp, fp := range asked {
		epochs[tp] = fp.role.leaderEpoch
	}
	req := epochRequest(f.pool.broker, epochs, func(epoch int32) (current, wanted int32) { return epoch, epoch })
	req.Version = maxOffsetForLeaderEpochVersion
	for _, t := range req.Topics {
		for i := range t.Partitions {
			fp := asked[protocol.TopicPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}]
			fp.partition.shared.doubts.describe(fp.role.log).WriteObjection(&t.Partitions[i].UnknownTags)
		}
	}
	return req
}

// applyVerdicts fetches the overruled partitions again, and delays all others.
func (f *fetcher) applyVerdicts(asked map[protocol.TopicPartition]*fetchedPartition, resp *kmsg.OffsetForLeaderEpochResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			fp := asked[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			err := kerr.ErrorForCode(p.ErrorCode)
			if fp != nil && (err == nil || isRefusal(err)) {
				fp.isOverruled = true
			}
		}
	}
	for tp, fp := range asked {
		if fp.isOverruled {
			f.session.add(fp)
			continue
		}
		if fp.failures == 0 {
			f.logger.Warn("the leader lacks committed records; this replica keeps them, and objects",
				"partition", tp.String(), "committed", fp.role.log.CommittedOffset())
		}
		f.delay(fp)
	}
}
