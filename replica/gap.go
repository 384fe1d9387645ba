package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A leader that may lack committed records appends a gap before it serves (election.FindGap). The order is safe for a crash at any
// point, because the doubt, which would repeat the steps, ends last:
//
//  1. It records the loss in ZooKeeper.
//  2. It appends the gap, and syncs the log.
//  3. It ends the log's doubt, and the state Recovering of an unclean election.
//
// Step 1 must not hold a partition's lock. So every election with a gap is pending at first, even if there is nobody to ask.

// errGapPending is the result of such an election until the broker leads.
var errGapPending = fmt.Errorf("this broker first skips the offsets of lost records: %w", kerr.LeaderNotAvailable)

// maxGapWait is how long the response to the controller waits for those elections.
const maxGapWait = 5 * time.Second

// pendingGap is the gap of an election that needs no comparison of logs.
type pendingGap struct {
	election.Gap
	markTried func()        // closes tried; may be called repeatedly
	tried     chan struct{} // closed after the first attempt to lead
}

func newPendingGap(gap election.Gap) *pendingGap {
	tried := make(chan struct{})
	return &pendingGap{Gap: gap, tried: tried, markTried: sync.OnceFunc(func() { close(tried) })}
}

// gapWithoutAsking returns the gap of an election in which this broker asks no other replica: the partition has none, or
// the election was unclean.
func (e *elections) gapWithoutAsking(log *commitlog.Log, c *RoleChange, current *role) election.Gap {
	if e == nil {
		return election.Gap{}
	}
	// A broker that was cut off can still take itself for the leader, although another one has led in the epochs between.
	continuesToLead := current.leads() && current.leaderEpoch == c.LeaderEpoch-1
	isNewAfterUnclean := c.Recovering && !continuesToLead
	if !isNewAfterUnclean && e.shared.doubts.of(log) == replicastatus.NoDoubt {
		return election.Gap{}
	}
	self := e.shared.broker
	facts := election.Partition{
		State: zkmeta.PartitionState{
			LeaderEpoch: c.LeaderEpoch, ISR: c.ISR, Recovering: c.Recovering, Recovery: c.Recovery, EarlierUnclean: c.EarlierUnclean,
		},
		Replicas: c.Replicas,
		Logs:     map[int32]logend.Log{self: e.shared.doubts.describe(log)},
	}
	return election.FindGap(facts, self)
}

// acceptance is an election in which this broker is about to lead.
type acceptance struct {
	partition *Partition
	role      *role // in which it was elected
	// confirmed means that an intact replica has shown that the log lacks no committed record.
	confirmed bool
	gap       election.Gap
	remedy    remedy // set by leadAll, because the topic's state can change between the steps
}

// remedy is what a leader does about the offsets of a gap.
type remedy int

const (
	appendNow remedy = iota
	// copyAgain is for a mirror's topic, which gets the same offsets from its source again (mirror_lost.go).
	copyAgain
	// appendLater is for a tiered log whose lost records may be in remote storage (unknown_end.go). It stays in doubt meanwhile.
	appendLater
)

func (s *shared) remedyFor(log *commitlog.Log) remedy {
	switch {
	case log.Tier.EndUnknown():
		return appendLater
	case log.MirrorState().ExpectsSource():
		return copyAgain
	case log.Tier.Enabled() && s.remoteReader != nil && !log.Metadata.TopicID().IsZero(): // the broker tiers this log
		return appendLater
	}
	return appendNow
}

func (a acceptance) loss(now time.Time) replicastatus.Loss {
	return replicastatus.Loss{
		Topic: a.partition.tp.Topic, TopicID: a.partition.TopicID().String(), Partition: a.partition.tp.Partition,
		From: a.gap.From, To: a.gap.To, Committed: a.gap.Committed, Cause: a.gap.Cause,
		Time: now, Leader: a.role.leader, LeaderEpoch: a.role.leaderEpoch,
	}
}

// leadWithoutAsking takes the elections with a pendingGap out of pending, and leads their partitions.
func (e *elections) leadWithoutAsking(ctx context.Context, pending map[*Partition]*electionState) {
	var accepted []acceptance
	for p, state := range pending {
		gap := state.role.pendingGap
		if gap == nil {
			continue
		}
		delete(pending, p)
		defer gap.markTried()
		if !state.role.log.Disk().Hangs() { // do not let the other partitions wait for this disk
			accepted = append(accepted, acceptance{partition: p, role: state.role, gap: gap.Gap})
		}
	}
	e.leadAll(ctx, accepted)
}

// leadAll leads the partitions. If their losses cannot be recorded, those with a gap stay pending until a later round.
func (e *elections) leadAll(ctx context.Context, accepted []acceptance) {
	for i := range accepted {
		accepted[i].remedy = e.shared.remedyFor(accepted[i].role.log)
	}
	err := e.shared.narrowGuesses(ctx, accepted)
	if err == nil {
		err = e.shared.recordLossesOf(ctx, accepted)
	}
	if err != nil {
		if ctx.Err() == nil && e.errorLogLimit.Allow() {
			e.logger.Error("cannot record that partitions may have lost records; they get a leader when that succeeds", "err", err)
		}
		accepted = slices.DeleteFunc(accepted, func(a acceptance) bool { return a.gap.Exists() })
	}
	changed := make([]bool, len(accepted))
	async.ForEach(len(accepted), gapWorkers, func(i int) { changed[i] = e.becomeLeader(accepted[i]) })
	if slices.Contains(changed, true) {
		e.mustAskForRoles = true // the controller may have got electionError, and must learn that the broker leads now
	}
}

// recordLossesOf is step 1. For a gap that is appended later, it only raises the limit of the log's doubt, which
// remembers the gap's end.
func (s *shared) recordLossesOf(ctx context.Context, accepted []acceptance) error {
	var losses []replicastatus.Loss
	var mirrored []acceptance
	limits := map[protocol.TopicPartition]int64{}
	now := time.Now()
	for _, a := range accepted {
		switch {
		case !a.gap.Exists():
		case a.remedy == appendNow:
			losses = append(losses, a.loss(now))
		case a.remedy == copyAgain:
			mirrored = append(mirrored, a)
		case a.gap.IsGuess: // no replica knew the gap's end, so it is guessed later, from the end of the remote records
			limits[a.partition.tp] = replicastatus.NoLimit
		default:
			limits[a.partition.tp] = a.gap.To
		}
	}
	if len(limits) > 0 {
		if err := s.doubts.store.Doubts.RaiseLimits(limits); err != nil {
			return err
		}
	}
	if len(losses) > 0 {
		if err := s.recordLosses(ctx, losses); err != nil {
			return err
		}
	}
	return s.storeLostTailsOf(ctx, mirrored)
}

// gapWorkers is how many gaps are appended at a time. Each mostly waits for an fsync, and the file system combines those.
const gapWorkers = 32

// appendGap is step 2. The caller holds the partition's logMu.
func (e *elections) appendGap(a acceptance) error {
	log := a.role.log
	if err := log.AppendGap(a.gap.To, a.role.leaderEpoch); err != nil {
		return fmt.Errorf("skip the offsets of lost records: %w", err)
	}
	if err := log.Flusher.Sync(log.EndOffset()); err != nil {
		return fmt.Errorf("skip the offsets of lost records: %w", err)
	}
	message := "a partition may have lost its last records; new records get later offsets"
	if a.gap.Committed > a.gap.From {
		message = "committed records are gone: no replica that could lead has them; new records get later offsets"
	}
	e.logger.Warn(message, "partition", a.partition.tp.String(),
		"records", a.gap.Committed-a.gap.From, "from", a.gap.From, "next", a.gap.To, "cause", a.gap.Cause)
	return nil
}

// awaitGaps waits briefly for the elections that have the result errGapPending, and clears that error if this broker leads by then.
// So the broker is not ready before its partitions serve, and the controller does not take them for waiting ones.
func (r *Roles) awaitGaps(ctx context.Context, changes []RoleChange, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, maxGapWait)
	defer cancel()
	for i, err := range errs {
		if !errors.Is(err, errGapPending) {
			continue
		}
		p := r.table.get(changes[i].Partition)
		if p == nil {
			continue
		}
		if gap := p.roleState.Load().pendingGap; gap != nil {
			select {
			case <-gap.tried:
			case <-ctx.Done():
			}
		}
		if epoch, leads := p.Leads(); leads && epoch == changes[i].LeaderEpoch {
			errs[i] = nil
		}
	}
}
