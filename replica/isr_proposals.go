package replica

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// proposalRetryDelay is the pause before a proposal is sent again (Kafka's 50 ms).
const proposalRetryDelay = 50 * time.Millisecond

// controllerSender sends requests to the controller. *peer.Pool implements it.
type controllerSender interface {
	SendToController(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// isrProposals sends proposed ISRs to the controller (KIP-497). One request is under way at a
// time. It carries all proposals that exist when it is sent. Safe for concurrent use.
//
// Here a followerTracker stands for the partition whose ISR it manages. A partition has at most one proposal: its role's proposedISR.
type isrProposals struct {
	broker      int32
	brokerEpoch func() int64
	peers       controllerSender
	view        *cluster.View
	logger      *slog.Logger

	tasks   async.Group
	batcher peer.Batcher[*followerTracker] // queues the partitions, and calls sendAll with all that wait
}

func newISRProposals(broker int32, brokerEpoch func() int64, peers controllerSender, view *cluster.View, logger *slog.Logger) *isrProposals {
	a := &isrProposals{broker: broker, brokerEpoch: brokerEpoch, peers: peers, view: view, logger: logger}
	a.batcher = peer.Batcher[*followerTracker]{Tasks: &a.tasks, Send: a.sendAll}
	return a
}

// submit queues the proposals of partitions. There is one queue, whichever broker is the controller.
func (a *isrProposals) submit(partitions ...*followerTracker) {
	const anyController = -1
	a.batcher.Add(anyController, partitions...)
}

// proposal is a partition, and the role that holds its proposed ISR.
type proposal struct {
	tracker *followerTracker
	role    *role
}

// sendAll sends the proposals of the partitions and applies the results. Proposals without a result
// are queued again after a pause.
func (a *isrProposals) sendAll(ctx context.Context, _ peer.Target, partitions []*followerTracker) {
	var proposals []proposal
	seen := make(map[*followerTracker]bool, len(partitions)) // a partition with a new role can be queued twice
	for _, p := range partitions {
		r := p.roleState.Load()
		twice := seen[p]
		seen[p] = true
		// The role may have changed while the partition was queued.
		if !twice && r.proposedISR != nil && r.goneErr == nil {
			proposals = append(proposals, proposal{p, r})
		}
	}
	var again []*followerTracker
	for n, result := range a.requestAll(ctx, proposals) {
		decided := false
		if result != nil {
			decided = a.handleResult(proposals[n], result)
		}
		if !decided {
			again = append(again, proposals[n].tracker)
		}
	}
	if len(again) == 0 {
		return
	}
	if err := async.Sleep(ctx, proposalRetryDelay); err == nil {
		a.submit(again...)
	}
}

// handleResult applies the controller's result to the partition. It returns false if there is
// no decision and the proposal must be sent again.
func (a *isrProposals) handleResult(proposed proposal, q *kmsg.AlterPartitionResponseTopicPartition) (decided bool) {
	result, decided := resultOf(proposed, q)
	if !decided {
		return false
	}
	a.logger.Debug("in-sync replicas", "partition", proposed.tracker.roleState.tp.String(), "proposed", proposed.role.proposedISR,
		"isr", q.ISR, "version", q.PartitionEpoch, "err", kerr.ErrorForCode(q.ErrorCode))
	proposed.tracker.applyISRResult(proposed.role, result, q.ISR, q.PartitionEpoch)
	return true
}

// resultOf interprets the controller's response. It returns false if the controller has not decided.
func resultOf(proposed proposal, q *kmsg.AlterPartitionResponseTopicPartition) (result isrResult, decided bool) {
	err := kerr.ErrorForCode(q.ErrorCode)
	switch {
	case err == nil && q.LeaderEpoch != proposed.role.leaderEpoch:
		return isrSuperseded, true
	case err == nil:
		return isrAccepted, true
	case errors.Is(err, kerr.IneligibleReplica), errors.Is(err, kerr.OperationNotAttempted):
		return isrRefused, true
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidRequest), errors.Is(err, kerr.FencedLeaderEpoch),
		errors.Is(err, kerr.InvalidUpdateVersion), errors.Is(err, kerr.UnknownTopicID):
		return isrSuperseded, true
	}
	return result, false // after any other error, the controller may or may not have applied the proposal
}
