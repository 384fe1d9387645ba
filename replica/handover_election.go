package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// In a preferred election or a reassignment, the controller tells the old leader and its successor at the same time. In a
// hand-over, both delay that LeaderAndIsr request until the successor has replicated the records that were acknowledged with
// acks=1.
//
// The controller takes no part in it, so it works with Kafka's controller too: the brokers merely seem to get the request late.
// Two brokers that swap leaderships cannot block each other, because they wait only for replication, which goes on meanwhile.

// handOvers delays the controller's requests that move leaderships between live brokers. It has no state.
type handOvers struct {
	shared *shared
	table  *table
	peers  Peers // nil without other brokers
}

// leaderEpochs has, for each partition of a hand-over, the epoch of the old leader.
type leaderEpochs = map[protocol.TopicPartition]int32

// beforeRoles waits until the role changes of a LeaderAndIsr request can be made without a loss. It groups the partitions by
// their old and new leader, and waits for all groups in parallel.
func (h *handOvers) beforeRoles(ctx context.Context, changes []RoleChange) {
	if h.peers == nil {
		return
	}
	var running sync.WaitGroup
	for m, epochs := range h.plannedMoves(changes) {
		running.Go(func() {
			pollHandOver(ctx, func(ctx context.Context) bool {
				if m.to == h.shared.broker {
					return h.pollLeader(ctx, m.from, epochs)
				}
				return h.pollSuccessor(ctx, m.to, epochs)
			})
		})
	}
	running.Wait()
}

// leaderMove names the old leader and its successor.
type leaderMove struct{ from, to int32 }

// plannedMoves returns the partitions that need a hand-over.
func (h *handOvers) plannedMoves(changes []RoleChange) map[leaderMove]leaderEpochs {
	moves := map[leaderMove]leaderEpochs{}
	for i := range changes {
		c := &changes[i]
		p := h.table.get(c.Partition)
		if p == nil {
			continue
		}
		if r := p.roleState.Load(); h.isPlanned(r, c) {
			m := leaderMove{from: r.leader, to: c.Leader}
			if moves[m] == nil {
				moves[m] = leaderEpochs{}
			}
			moves[m][c.Partition] = r.leaderEpoch
		}
	}
	return moves
}

// isPlanned reports whether a change moves the leadership to or from this broker, although the current leader works.
func (h *handOvers) isPlanned(r *role, c *RoleChange) bool {
	involved := r.leads() || (r.following() && c.Leader == h.shared.broker)
	if !involved || c.Leader == r.leader {
		return false
	}
	if c.LeaderEpoch != r.leaderEpoch+1 {
		return false // the two brokers may be in different epochs, and then the successor cannot fetch
	}
	// The old leader works if the controller has kept it in the ISR. Both brokers must be reachable.
	return slices.Contains(c.ISR, r.leader) && h.shared.connected(r.leader) && h.shared.connected(c.Leader)
}

// HandOverEpoch is a special leader epoch. A successor sends it in an OffsetForLeaderEpoch request to call the leader's
// Committer.HandOver. The response OFFSET_NOT_AVAILABLE tells the successor to wait. A leader without hand-overs, such as
// Kafka, never gives that response.
const HandOverEpoch = logend.LastEpoch - 1

// pollLeader runs on the successor. It asks the leader once, removes the partitions that are ready from epochs, and reports
// whether the wait is over.
func (h *handOvers) pollLeader(ctx context.Context, leader int32, epochs leaderEpochs) bool {
	// The request has the leader's epoch as its CurrentLeaderEpoch, and asks for the end of the special HandOverEpoch.
	askForHandOver := func(epoch int32) (current, wanted int32) { return epoch, HandOverEpoch }
	req := epochRequest(h.shared.broker, epochs, askForHandOver)
	resp, err := h.ask(ctx, leader, req)
	if err != nil {
		return true // the leader has failed, so waiting would not help
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			lacksRecords := p.ErrorCode == kerr.OffsetNotAvailable.Code
			leaderIsBehind := p.ErrorCode == kerr.UnknownLeaderEpoch.Code // it has yet to process an earlier request of the controller
			if !lacksRecords && !leaderIsBehind {
				delete(epochs, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition})
			}
		}
	}
	return len(epochs) == 0
}

// pollSuccessor is the leader's counterpart of pollLeader. A successor that runs Kafka leads at once, and
// stops fetching. To avoid waiting in vain, pollSuccessor therefore also asks the successor whether it leads already.
func (h *handOvers) pollSuccessor(ctx context.Context, successor int32, epochs leaderEpochs) bool {
	// Keep only the partitions in which the successor still lacks records.
	maps.DeleteFunc(epochs, func(tp protocol.TopicPartition, epoch int32) bool {
		p := h.table.get(tp)
		if p == nil {
			return true
		}
		err := p.Committer.HandOver(epoch, successor)
		return !errors.Is(err, kerr.OffsetNotAvailable)
	})
	if len(epochs) == 0 {
		return true
	}
	resp, err := h.ask(ctx, successor, leadershipCheckRequest(h.shared.broker, epochs))
	if err != nil {
		return true // the successor has failed, so waiting would not help
	}
	// No error means that the successor is still in the old epoch, and so still fetches. Any error ends the wait for that partition.
	for tp, err := range leadershipCheckResults(resp) {
		if err != nil {
			delete(epochs, tp)
		}
	}
	return len(epochs) == 0
}

func (h *handOvers) ask(ctx context.Context, broker int32, req kmsg.Request) (*kmsg.OffsetForLeaderEpochResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, handOverResponseTimeout)
	defer cancel()
	resp, err := h.peers.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForLeaderCheck}, req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.OffsetForLeaderEpochResponse), nil
}
