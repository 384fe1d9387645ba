package replica

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
)

// This file begins and ends the move of a partition between log directories. In between, the mover (mover.go) fills the future log
// in the background. When that is nearly complete, mover.switchToFuture makes the partition use it.

// MoveToDir begins to move a partition to another log directory of this broker (KIP-113). Reads and
// appends go on. A running move to another directory is cancelled. If the partition is already in dir,
// the call only cancels a running move.
//
// The errors are those of Kafka. They wrap kerr.InvalidTopicException (the topic's name is too long for a move),
// LogDirNotFound, KafkaStorageError, UnknownTopicOrPartition, or ReplicaNotAvailable (this broker has no replica).
// In the last two cases the broker remembers dir, and uses it if it gets a replica of the partition later.
func (r *Replicas) MoveToDir(tp protocol.TopicPartition, dir string) error {
	if err := errors.Join(storage.CheckFutureName(tp), r.store.Directories.Check(dir)); err != nil {
		return err
	}
	p, err := r.Partition(tp)
	isOnOtherBrokers := errors.Is(err, kerr.NotLeaderForPartition)
	hasNoLogYet := err == nil && p.roleState.Load().log == nil
	switch {
	case isOnOtherBrokers || hasNoLogYet:
		r.store.Placement.PreferDir(tp, dir)
		return fmt.Errorf("move %v: this broker has no replica: %w", tp, kerr.ReplicaNotAvailable)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		r.store.Placement.PreferDir(tp, dir)
		return err
	case err != nil:
		return err
	}
	earlier, moving := r.store.Mover.Moving(tp)
	move, err := r.store.Mover.Begin(tp, dir)
	if err != nil {
		return err
	}
	if moving && earlier != move {
		r.mover.logger.Info("a request for another log directory has cancelled a move",
			"partition", tp.String(), "to", earlier.Target(), "requested", dir)
	}
	if move != nil { // nil: the partition is in dir already
		r.mover.add(move)
	}
	return nil
}

// maxFinalBytes is the approximate limit of the bytes that are copied while appends wait.
const maxFinalBytes = 4 << 20

// errCannotSwitchYet means that the future log cannot replace the log at this moment. The mover then tries again. The text names the
// usual cause: records arrive faster than they are copied. The error also covers a partition that is in the middle of another
// change.
var errCannotSwitchYet = errors.New("the copy of the log lacks records")

// switchToFuture ends a move if nearly everything is copied. It copies the rest while nothing is appended, and
// then the partition uses the new log. A leader remains the leader, and a follower a follower.
func (m *mover) switchToFuture(move *storage.Move) error {
	p := m.table.get(move.Partition())
	if p == nil {
		return fmt.Errorf("%v was deleted: %w", move.Partition(), kerr.UnknownTopicOrPartition)
	}
	// The caller has just synced the future log, which took a while. Copy what was appended meanwhile, before appends have to
	// wait.
	if _, err := catchUp(move); err != nil {
		return err
	}
	p.roleState.changeMu.Lock()
	next, err := p.swapper().replaceLog(move)
	if err == nil {
		m.fetchers.assign(p, next)
	}
	p.roleState.changeMu.Unlock()
	if err != nil {
		return err
	}
	if err := move.Complete(); err != nil { // makes the new log durable, and deletes the old one
		return err
	}
	p.Committer.afterSync(nil) // Complete has made the records durable
	return nil
}

// catchUp copies the records that the future log still lacks. It gives up, with done = false, after more than maxFinalBytes
// bytes.
func catchUp(move *storage.Move) (done bool, err error) {
	for copied := 0; copied <= maxFinalBytes; {
		n, done, err := move.Next(maxFinalBytes)
		if err != nil {
			return done, err
		}
		if done {
			return true, nil
		}
		copied += n
	}
	return false, nil
}

// replaceLog makes the partition use the log of a move, and returns the new role, which differs only in its log.
func (s roleSwapper) replaceLog(move *storage.Move) (next *role, err error) {
	s.roleState.logMu.Lock()
	next, err = s.replaceLogLocked(move)
	s.roleState.logMu.Unlock()
	if err != nil {
		return nil, err
	}
	s.committer.announce(next, allChanges, nil)
	return next, nil
}

func (s roleSwapper) replaceLogLocked(move *storage.Move) (*role, error) {
	old := move.From()
	r := s.roleState.Load()
	switch {
	case r.goneErr != nil || r.log != old: // the partition no longer uses the old log
		return nil, errCannotSwitchYet
	case r.pendingElection != nil: // an election is comparing the old log with those of other replicas
		return nil, errCannotSwitchYet
	case old.Tier.EndUnknown(): // the log is new, and has yet to learn where the partition's records in tiered storage end
		return nil, errCannotSwitchYet
	}
	durableInFuture := move.SyncedOffset()
	done, err := catchUp(move)
	if err != nil {
		return nil, err
	}
	if !done {
		return nil, errCannotSwitchYet
	}
	// After a crash, either log may be chosen. So the future log must durably have what is durable in the old one, or is about to be.
	reliedOn := old.Flusher.SyncedOffset()
	if old.Durability.IsOn() || old.Durability.UsesJournal() {
		reliedOn = old.EndOffset()
	}
	if reliedOn > durableInFuture {
		if err := move.Sync(); err != nil {
			return nil, err
		}
	}
	log, err := move.Switch()
	if err != nil {
		return nil, err
	}
	s.roleState.swapMu.Lock()
	defer s.roleState.swapMu.Unlock()
	next := *s.roleState.Load() // not r, because a change of the ISR may have replaced the role meanwhile
	next.log = log
	log.AdvanceHighWatermark(old.HighWatermark())
	s.roleState.Store(&next)
	s.committer.advanceLocked(&next) // advances a leader's high watermark, if it can
	return &next, nil
}
