package copier

import (
	"context"
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file takes new partitions into a fetcher's session. A partition that fails goes back to the Copier (giveBack), which tries it
// again after a pause.

// admit compares the logs of new partitions with the source's, and adds them to the session.
func (f *fetcher) admit(ctx context.Context, added []*Partition) error {
	added = slices.DeleteFunc(added, func(p *Partition) bool { return p.closed.Load() })
	if len(added) == 0 {
		return nil
	}
	f.activity.begin(awaitsResponse)
	// The Copier has read metadata too, but on another connection. This request fails if the address now belongs to another cluster.
	metadata, err := f.conn.Metadata(ctx, topicsOf(added))
	if err != nil {
		f.copier.giveBack(err, added...)
		return err
	}
	tails := map[*Partition]tail{}
	queries := map[protocol.TopicPartition]source.LogQuery{}
	for _, p := range added {
		own, err := f.prepare(p, metadata)
		if err != nil {
			f.copier.giveBack(err, p)
			continue
		}
		tails[p] = own
		queries[p.name] = source.LogQuery{CurrentLeaderEpoch: p.sourceEpoch, EndOfEpoch: own.epoch}
	}
	// Ask the source for its offsets, and for the end of each tail's leader epoch. If the request fails, each unanswered partition
	// has the error in its entry of logs. So the loop must run even then, to give those partitions back.
	logs, err := f.conn.Logs(ctx, queries)
	for p, own := range tails {
		f.join(ctx, p, own, logs[p.name])
	}
	return err
}

// prepare sets the partition's sourceEpoch, and returns the tail of its log here: the end offset, the last leader epoch and the header
// of the last batch.
func (f *fetcher) prepare(p *Partition, metadata *source.Metadata) (tail, error) {
	leader, leaderErr := p.sourceLeader(metadata)
	// The topic may have taken writes until it began to follow. Those must end now, whatever state the source is in.
	own, tailErr := p.shutOutClientsAndReadTail()
	if leaderErr != nil {
		return tail{}, leaderErr
	}
	if tailErr != nil {
		return tail{}, tailErr
	}
	if metadata.Topics[p.name.Topic].ID.IsZero() { // the source has no topic ids
		if changed := f.conn.SwitchToTopicNames(); changed {
			f.session.reset() // the session so far has used ids
		}
	}
	p.sourceEpoch = leader.Epoch
	return own, nil
}

// shutOutClientsAndReadTail waits for the appends of clients that are still under way, and refuses further ones. Then it
// returns the log's tail.
func (p *Partition) shutOutClientsAndReadTail() (tail, error) {
	log, err := p.leadership.Log()
	if err != nil {
		return tail{}, err
	}
	if log.Tier.EndUnknown() {
		return tail{}, errors.New("the log must first continue after its records in tiered storage")
	}
	if err := p.leadership.BeginMirror(); err != nil {
		return tail{}, err
	}
	return tailAt(log, log.EndOffset())
}

// tailAt returns the tail that a log would have if it ended at an offset.
func tailAt(log *commitlog.Log, end int64) (tail, error) {
	t := tail{end: end, epoch: log.Metadata.EpochAt(end - 1)}
	if end <= log.LocalStartOffset() { // the disk has no last batch
		return t, nil
	}
	var err error
	t.last, err = log.Reader.HeaderAt(end-1, end)
	return t, err
}

// join adds a partition to the session, if the source's log (theirs) continues the log here (own).
func (f *fetcher) join(ctx context.Context, p *Partition, own tail, theirs source.Log) {
	p.sourceEnd = theirs.HighWatermark
	p.servedTick = f.serveClock // its wait for records begins now
	if err := p.resume(ctx, own, theirs); err != nil {
		f.copier.giveBack(err, p)
		return
	}
	p.updateSlowUntil(theirs)
	if p.isSlow() != f.isSlow {
		f.reassign(p)
		return
	}
	f.session.add(p)
}

// resume compares the end of the log here with the source's log, and sets the offset of the first fetch from the source's leader.
// If possible, that fetch requests the last batch here again. If the source sends another batch, the logs have diverged.
func (p *Partition) resume(ctx context.Context, own tail, theirs source.Log) (err error) {
	if theirs.Err != nil {
		return theirs.Err
	}
	p.progress.recordConnection(theirs, own.end)
	if p.doubt.provenStale.Load() {
		return errStale
	}
	p.expectedHeader = nil
	p.sourceStart = 0 // follow none of the source's deletions until the logs are known to match
	p.lostTailErr = nil
	p.fetchOffset, err = resumeAt(own, theirs)
	if err != nil {
		return p.resumeAtFork(own, theirs, err)
	}
	if lost, lacks := p.leadership.LostTail(); lacks && theirs.HighWatermark < lost.Committed {
		// The log here has lost committed records (LostTail), and the source lacks them too. The source will use their offsets again.
		// GiveUpLostTail covers these offsets with a gap, so that the source's new records are not copied to them.
		if err := p.leadership.GiveUpLostTail(ctx); err != nil {
			return err
		}
		return divergedAt("the source lacks the offsets %d to %d, which were committed here", theirs.HighWatermark, lost.Committed-1)
	}
	if own.last != nil && own.last.Magic() >= 2 { // only this format has MaxTimestamp
		p.advanceUpToDateAt(own.last.MaxTimestamp()) // the log has the tombstones that were written before its last batch
	}
	if p.fetchOffset < own.end { // the first fetch repeats the last batch here
		p.expectedHeader = own.last
		return nil
	}
	// No batch can be compared, so an earlier finding stands. divergedErr is nil unless the logs were found to differ.
	return p.divergedErr
}

// resumeAtFork is for a source that lacks the last records here. If it may have a gap in their place, the first fetch finds that out
// (source_gaps.go). Otherwise resumeAtFork returns diverged, the result of the comparison.
func (p *Partition) resumeAtFork(own tail, theirs source.Log, diverged error) error {
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	fork, mayBeGap := forkOfLostTail(log, own, theirs)
	if !mayBeGap || p.divergedErr != nil { // a gap does not undo an earlier difference, which may lie before it
		return diverged
	}
	p.fetchOffset = fork
	p.lostTailFrom = fork
	p.lostTailErr = diverged
	return nil
}
