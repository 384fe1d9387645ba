package replica

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// A replica that has lost its tiered log gets a new, empty one. Remote storage still has the old records, so the new log must
// not use their offsets again. The replica therefore serves nobody until it knows where the partition ends
// (commitlog.Tier.EndUnknown). A follower learns that from its leader, and a leader from remote storage.
//
// The same holds for the leader of a tiered log that needs a gap, because remote storage may have the records that it lacks.

// unknownEndError returns the error for requests to such a replica. Its code makes clients retry any kind of request.
func unknownEndError(tp protocol.TopicPartition) error {
	return fmt.Errorf("%v lacks records here, and must first continue after those in tiered storage: %w",
		tp, kerr.NotLeaderForPartition)
}

// EndUnknown reports whether the offsets of the partition's log mean nothing yet.
func (p *Partition) EndUnknown() bool {
	log := p.roleState.Load().log
	return log != nil && log.Tier.EndUnknown()
}

// postponeGap makes the end of a log unknown, so that it serves nobody until ContinueLog has appended this gap. It returns the gap. The
// caller holds the partition's logMu.
func (s *roleState) postponeGap(log *commitlog.Log, gap election.Gap) election.Gap {
	// A further election before then sees only the log's doubt, and no longer what has caused it.
	if log.Tier.EndUnknown() && s.laterGapCause != "" {
		gap.Cause = s.laterGapCause
	}
	s.laterGapCause = gap.Cause
	log.Tier.MarkShort()
	return gap
}

// Continuation is the state of a partition after its records in remote storage. With the zero value, the log stays as it is.
type Continuation struct {
	End     int64
	Restart func(*commitlog.Log) error // durably empties the log, and lets it continue at End
	Open    []producerstate.Producer   // the producers with an open transaction that no mirror will end
}

// ContinueLog lets a leader whose log end is unknown continue after the records in remote storage. The records after those are
// lost, so it takes the steps that an election with a gap takes (gap.go). Afterwards the partition serves requests. After an
// error or a crash, the end is still unknown. ContinueLog fails if the leadership has ended, and does nothing if the end is known.
func (l Leadership) ContinueLog(ctx context.Context, c Continuation) error {
	p := l.partition
	log, err := l.Log()
	if err != nil || !log.Tier.EndUnknown() {
		return err
	}
	a := acceptance{partition: p, role: p.roleState.Load(), remedy: appendNow}
	a.gap = a.role.laterGap
	if c.Restart != nil {
		a.gap = a.gap.After(c.End)
	}
	if log.MirrorState().ExpectsSource() {
		a.remedy = copyAgain
	}
	if a.gap, err = p.shared.newGuesser().narrow(ctx, a.gap, a.role); err != nil {
		return err
	}
	if err := p.shared.recordLossesOf(ctx, []acceptance{a}); err != nil {
		return err
	}
	// setRole keeps appends and role changes out meanwhile. The function returns no new role, so the current one stays.
	_, err = p.swapper().setRole(func(current *role) (*role, error) {
		log, err := l.Log()
		if err != nil || !log.Tier.EndUnknown() {
			return nil, err
		}
		if current.leaderEpoch != a.role.leaderEpoch { // the new election may need a larger gap
			return nil, fmt.Errorf("%v has a new leader epoch: %w", p.tp, kerr.NotLeaderForPartition)
		}
		if err := current.continueLog(c, a); err != nil {
			return nil, err
		}
		p.shared.doubts.clear(log)
		return nil, nil
	})
	if err == nil {
		p.Committer.updateHighWatermark()
	}
	return err
}

// continueLog makes the changes of ContinueLog. The caller holds the partition's logMu.
func (r *role) continueLog(c Continuation, a acceptance) error {
	if c.Restart != nil {
		if err := c.Restart(r.log); err != nil {
			return err
		}
	}
	if err := r.log.Metadata.AssignLeaderEpoch(r.leaderEpoch); err != nil { // the epoch begins at the new end
		return err
	}
	if err := r.skipOrAbort(a, c.Open); err != nil {
		return err
	}
	if err := r.log.Flusher.Sync(r.log.EndOffset()); err != nil {
		return err
	}
	return r.log.Tier.ConfirmEnd()
}

// skipOrAbort appends the gap, after which the coordinators settle the open transactions (settle.go). Without a gap, as after
// a restore, nobody would end them, so it aborts them.
func (r *role) skipOrAbort(a acceptance, open []producerstate.Producer) error {
	if a.gap.Exists() && a.remedy == appendNow {
		return r.log.AppendGap(a.gap.To, r.leaderEpoch)
	}
	// The markers keep the producers' epochs. Their coordinators may still send markers with those, which the log must take.
	for _, producer := range open {
		if err := r.abortTransaction(producer); err != nil {
			return err
		}
	}
	return nil
}
