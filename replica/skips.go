package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Skips gives up records that no replica has intact, when an operator asks for that. The leader repairs its log, and puts empty
// batches in their place. The other replicas then repair their logs from it. A skip writes whole segments, so it outlasts its request.
type Skips struct {
	repairs *repairs
	tasks   *async.Group

	mu     sync.Mutex
	latest map[protocol.TopicPartition]replicastatus.Skip
}

var (
	errSkipRuns      = errors.New("another skip of this partition has not ended")
	errDamageChanged = errors.New("the damage has changed since it was listed")
)

// Start begins a skip in a partition that this broker leads. It does nothing if the same request runs or has succeeded. The parameter
// by has log attributes that name the operator.
func (s *Skips) Start(topic string, req replicastatus.SkipRequest, by ...any) error {
	tp := protocol.TopicPartition{Topic: topic, Partition: req.Partition}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch last, found := s.latest[tp]; {
	case found && last.Error == "" && last.Request.Equal(req):
		return nil
	case last.Runs:
		return errSkipRuns
	}
	p := s.repairs.table.get(tp)
	if p == nil {
		return notLeaderError(tp)
	}
	leader := p.roleState.Load()
	if err := leader.checkLeader(tp, NoEpoch); err != nil {
		return err
	}
	if len(req.Seen) == 0 || countSeen(leader.log, req) < len(req.Seen) {
		return errDamageChanged
	}
	s.latest[tp] = replicastatus.Skip{Request: req, Runs: true}
	s.repairs.logger.With(by...).Warn("an operator gives up damaged records", "partition", tp.String(),
		"first", req.Seen[0].From, "last", req.Seen[len(req.Seen)-1].To-1)
	s.tasks.Go(func(ctx context.Context) {
		result := s.skip(ctx, p, leader, req)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.latest[tp] = result
	})
	return nil
}

// Latest returns the last skip of each partition of a topic, since the broker has started.
func (s *Skips) Latest(topic string) (all []replicastatus.Skip) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tp, skip := range s.latest {
		if tp.Topic == topic {
			all = append(all, skip)
		}
	}
	return all
}

// countSeen counts the damages of a log that the operator has seen, and listed in the request.
func countSeen(log *commitlog.Log, req replicastatus.SkipRequest) (n int) {
	for _, d := range log.Damage() {
		if slices.ContainsFunc(req.Seen, d.Seen().Equal) {
			n++
		}
	}
	return n
}

// skip repairs the log, and gives up what cannot be repaired. It reports each loss before its offsets leave the log. All replicas must
// answer, because any of them may have the records.
func (s *Skips) skip(ctx context.Context, p *Partition, leader *role, req replicastatus.SkipRequest) replicastatus.Skip {
	result := replicastatus.Skip{Request: req}
	shared := s.repairs.shared
	giveUp := func(from, to int64) error {
		current := p.roleState.Load()
		if err := current.checkLeader(p.tp, leader.leaderEpoch); err != nil {
			return err
		}
		loss := replicastatus.Loss{
			Topic: p.tp.Topic, TopicID: p.TopicID().String(), Partition: p.tp.Partition, From: from, To: to, Committed: to,
			Cause: replicastatus.DamagedLog, Time: time.Now().UTC(), Leader: shared.broker, LeaderEpoch: current.leaderEpoch,
		}
		if err := shared.recordLosses(ctx, []replicastatus.Loss{loss}); err != nil {
			return fmt.Errorf("report the loss: %w", err)
		}
		result.Losses = append(result.Losses, loss)
		return nil
	}
	err := s.repairs.repair(ctx, p.tp, commitlog.RepairOptions{MayGiveUp: req.Covers, GiveUp: giveUp})
	if errors.Is(err, commitlog.ErrUnrepairable) {
		err = fmt.Errorf("the log has more damage than was listed: %w", err)
	}
	if err != nil {
		result.Error = err.Error()
		s.repairs.logger.Warn("damage is left after a skip", "partition", p.tp.String(), "err", err)
	}
	return result
}
