package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// ConfirmLeader returns nil if no other broker had taken over the partition when the call began.
// In that case this leader has the newest committed data. A leader that was paused or cut off may not
// know that it was replaced. A successor would come from the ISR, so it is enough to ask the in-sync
// replicas, as in Raft's ReadIndex. No clocks are compared. A leader that is the only in-sync
// replica asks nobody. The check can miss an unclean election, whose winner was not in sync.
//
// Coordinators call ConfirmLeader before they return committed offsets, because a consumer that starts from an old
// offset would process records twice. Kafka has no such check. The check costs a round trip
// to the followers, so reading offsets takes as long as committing them.
//
// If a replica does not respond, ConfirmLeader repeats the check, since the ISR may have
// changed. The error wraps kerr.NotLeaderForPartition if this broker has not led without
// interruption since epoch, or if ctx ends before the check succeeds.
func (p *Partition) ConfirmLeader(ctx context.Context, epoch int32) error {
	for {
		r := p.roleState.Load()
		if !r.hasLedSince(epoch) {
			return fmt.Errorf("%v: leader epoch %d has ended: %w", p.tp, epoch, kerr.NotLeaderForPartition)
		}
		if p.shared.leadershipChecks == nil {
			return nil // there are no other brokers to ask
		}
		err := p.shared.leadershipChecks.confirm(ctx, p.tp, r)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errNewerLeader):
			return err // another attempt would not help
		}
		if async.Sleep(ctx, confirmRetryDelay) != nil {
			return fmt.Errorf("%v: cannot confirm that leader epoch %d is the latest: %w: %w",
				p.tp, r.leaderEpoch, err, kerr.NotLeaderForPartition)
		}
	}
}

// confirmRetryDelay is the pause before the check is repeated, with the in-sync replicas at
// that time.
const confirmRetryDelay = 50 * time.Millisecond

// leadershipChecks asks followers whether they know a newer leader. While a request to a broker
// is under way, further checks wait for the next request: a response only counts for checks
// that began before the request was sent.
//
// Concurrency: any goroutine may call confirm.
type leadershipChecks struct {
	broker  int32
	peers   Peers
	tasks   async.Group
	batcher peer.Batcher[leadershipCheck] // queues the checks for each broker, and calls send with them
}

// leadershipCheck is one check. Its result is ignored after ctx has ended.
type leadershipCheck struct {
	ctx    context.Context
	tp     protocol.TopicPartition
	epoch  int32
	result chan error // buffered
}

// leadershipCheckTimeout is how long a broker may take to respond before the next request is
// sent.
const leadershipCheckTimeout = 2 * time.Second

// errNewerLeader is the result if there is a newer leader.
var errNewerLeader = fmt.Errorf("an in-sync replica knows a newer leader: %w", kerr.NotLeaderForPartition)

func newLeadershipChecks(broker int32, peers Peers) *leadershipChecks {
	q := &leadershipChecks{broker: broker, peers: peers}
	q.batcher = peer.Batcher[leadershipCheck]{Tasks: &q.tasks, Purpose: peer.ForLeaderCheck, Send: q.send}
	return q
}

// confirm asks each of the other in-sync replicas once for its leader epoch. r is this broker's role as the leader. The result
// is nil if none knows a later epoch than r's, errNewerLeader if one does, and another error if that is unknown.
func (q *leadershipChecks) confirm(ctx context.Context, tp protocol.TopicPartition, r *role) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // drop the checks that are still queued
	var results []chan error
	for _, id := range r.maximalISR() { // includes the replicas that the controller may just have added to the ISR
		if id == q.broker {
			continue
		}
		result := make(chan error, 1)
		queued := q.batcher.Add(id, leadershipCheck{ctx: ctx, tp: tp, epoch: r.leaderEpoch, result: result})
		if !queued { // the broker is stopping
			return context.Canceled
		}
		results = append(results, result)
	}
	for _, result := range results {
		if err := async.Result(ctx, result); err != nil {
			return err
		}
	}
	return nil
}

// send sends one request for all checks whose callers still wait.
func (q *leadershipChecks) send(ctx context.Context, to peer.Target, list []leadershipCheck) {
	// If two checks of a partition have different epochs, the later one is this broker's
	// current epoch. The request names that one, and both checks get its result.
	epochs := map[protocol.TopicPartition]int32{}
	for _, check := range list {
		if check.ctx.Err() != nil {
			continue
		}
		if known, ok := epochs[check.tp]; !ok || check.epoch > known {
			epochs[check.tp] = check.epoch
		}
	}
	if len(epochs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leadershipCheckTimeout)
	defer cancel()
	resp, err := q.peers.Send(ctx, to, leadershipCheckRequest(q.broker, epochs))
	results := map[protocol.TopicPartition]error{}
	if err == nil {
		results = leadershipCheckResults(resp.(*kmsg.OffsetForLeaderEpochResponse))
	}
	for _, check := range list {
		result, found := results[check.tp]
		switch {
		case err != nil:
			result = fmt.Errorf("ask in-sync broker %d: %w", to.Broker, err)
		case !found:
			result = fmt.Errorf("the response of in-sync broker %d lacks %v", to.Broker, check.tp)
		}
		check.result <- result
	}
}

// leadershipCheckRequest returns the request for a check. It deliberately names epoch + 1 as the current leader epoch. For example,
// the leader of epoch 5 names 6. A broker that knows only epoch 5 or an earlier one responds with UNKNOWN_LEADER_EPOCH, which is the
// confirmation. A broker that has restarted may have forgotten a later epoch. Until the controller gives it a role in the
// partition, it responds with another error, which confirms nothing.
func leadershipCheckRequest(self int32, epochs map[protocol.TopicPartition]int32) *kmsg.OffsetForLeaderEpochRequest {
	return epochRequest(self, epochs, func(epoch int32) (current, wanted int32) { return epoch + 1, epoch })
}

// epochRequest returns an OffsetForLeaderEpoch request for the partitions in epochs. fields gets a partition's epoch,
// and returns the request's CurrentLeaderEpoch and LeaderEpoch for it.
func epochRequest(self int32, epochs leaderEpochs, fields func(epoch int32) (current, wanted int32)) *kmsg.OffsetForLeaderEpochRequest {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = self
	topics := map[string]int{}
	for tp, epoch := range epochs {
		t := protocol.TopicEntry(&req.Topics, topics, tp.Topic, func() kmsg.OffsetForLeaderEpochRequestTopic {
			return kmsg.OffsetForLeaderEpochRequestTopic{Topic: tp.Topic}
		})
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition = tp.Partition
		p.CurrentLeaderEpoch, p.LeaderEpoch = fields(epoch)
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// leadershipCheckResults returns the result for each partition.
func leadershipCheckResults(resp *kmsg.OffsetForLeaderEpochResponse) map[protocol.TopicPartition]error {
	results := map[protocol.TopicPartition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			var result error
			switch err := kerr.ErrorForCode(p.ErrorCode); err {
			case kerr.UnknownLeaderEpoch: // it knows no later epoch, which confirms this leader
			case nil, kerr.FencedLeaderEpoch: // it leads in the next epoch, or knows a later one
				result = errNewerLeader
			default:
				result = fmt.Errorf("an in-sync replica does not know the leader: %w", err)
			}
			results[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = result
		}
	}
	return results
}
