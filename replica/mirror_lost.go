package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A mirror's topic that has lost its last records, its "tail", gets no gap (gap.go), because the mirror copies the same records again.
// The elected replica only stores a mirrorconfig.LostTail in the topic's settings, where later leaders find it too. Its Limit is where
// the gap would have ended. While the log "lacks" that tail:
//
//   - Consumers and queues with later offsets wait, and are not reset.
//   - Clients cannot write. If the copy ends, the leader first reports the loss, and appends the gap after all.
//
// The mirror removes the setting when the copy has caught up.

// lostTail returns the tail that a log lacks, if there is one.
func lostTail(log *commitlog.Log) (tail mirrorconfig.LostTail, lacks bool) {
	tails := log.Config().MirrorLost
	if len(tails) == 0 {
		return tail, false
	}
	tail = tails[log.Partition().Partition]
	return tail, log.EndOffset() < tail.Limit
}

// storeLostTailsOf stores the tails of these elections, and returns when their logs have the new settings.
func (s *shared) storeLostTailsOf(ctx context.Context, accepted []acceptance) error {
	if len(accepted) == 0 {
		return nil
	}
	var losses []replicastatus.Loss
	for _, a := range accepted {
		losses = append(losses, a.loss(time.Now()))
	}
	if err := s.storeLostTails(ctx, losses); err != nil {
		return err
	}
	for _, a := range accepted {
		if a.role.log.Config().MirrorLost[a.partition.tp.Partition].Limit < a.gap.To {
			return fmt.Errorf("%v has yet to get the setting %s", a.partition.tp, mirrorconfig.TopicLost)
		}
	}
	return nil
}

// LostTail returns the tail that the log lacks, if there is one.
func (l Leadership) LostTail() (tail mirrorconfig.LostTail, lacks bool) {
	log, err := l.Log()
	if err != nil {
		return tail, false
	}
	return lostTail(log)
}

// CheckPastEnd is for a reader whose position is past the end of the log. It returns an error that wraps kerr.OffsetNotAvailable
// if a mirror may bring the records up to that position back. The reader must then keep its position.
func (p *Partition) CheckPastEnd(log *commitlog.Log, offset int64) error {
	if offset > log.Config().MirrorLost[p.tp.Partition].Limit {
		return nil
	}
	return fmt.Errorf("%v has yet to copy the records before offset %d again: %w", p.tp, offset, kerr.OffsetNotAvailable)
}

// EpochEndForClient corrects a result of EndOffsetForEpoch for a consumer. While the log lacks a tail, its last copied epoch has not
// ended, and later ones may come back. The consumer would take the log's end for a truncation, and go back.
func (p *Partition) EpochEndForClient(wanted, found int32, end int64) (int32, int64) {
	r := p.roleState.Load()
	if r.log == nil || found < 0 {
		return found, end
	}
	tail, lacks := lostTail(r.log)
	isLastEpoch := wanted >= r.log.Metadata.EpochAt(r.log.EndOffset()-1)
	if lacks && isLastEpoch && wanted <= mirrorconfig.LastCopiedEpoch(r.leaderEpoch) {
		return wanted, tail.Limit
	}
	return found, end
}

// ReportLostTail must be called before the log skips to the offset upTo. If it lacks a tail, the records of the skipped offsets
// will not come back, so this reports their loss.
func (l Leadership) ReportLostTail(ctx context.Context, upTo int64) error {
	log, err := l.Log()
	if err != nil {
		return err
	}
	tail, lacks := lostTail(log)
	end := log.EndOffset()
	if !lacks || upTo <= end {
		return nil
	}
	gap := election.Gap{From: end, To: upTo, Committed: min(max(tail.Committed, end), upTo), Cause: replicastatus.Cause(tail.Cause)}
	lost := acceptance{partition: l.partition, role: l.partition.roleState.Load(), gap: gap}
	return l.partition.shared.recordLosses(ctx, []replicastatus.Loss{lost.loss(time.Now())})
}

// GiveUpLostTail reports the loss of the tail that the log lacks, if any, and appends a gap in its place. The log then no longer
// continues the source's. Call it when nothing else appends to the log.
func (l Leadership) GiveUpLostTail(ctx context.Context) error {
	tail, lacks := l.LostTail()
	if !lacks {
		return nil
	}
	if l.partition.EndUnknown() {
		return unknownEndError(l.partition.tp)
	}
	if err := l.ReportLostTail(ctx, tail.Limit); err != nil {
		return err
	}
	return l.changeLog(&l.partition.roleState.logMu, func(r *role) error { return r.skipTo(tail.Limit, r.leaderEpoch) })
}

// skipTo appends a gap to the log of a leader that serves already, and syncs it.
func (r *role) skipTo(offset int64, epoch int32) error {
	first := r.log.EndOffset()
	if err := r.log.AppendGap(offset, epoch); err != nil {
		return err
	}
	r.followers.appended(first)
	return r.log.Flusher.Sync(r.log.EndOffset())
}
