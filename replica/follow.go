package replica

import (
	"errors"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// replicator changes a follower's log on behalf of a fetcher. Its methods take the role r in which the fetch was sent, with the leader
// epoch and the log. They change the log only if r is still the current role. A role change waits for a running change of the log,
// so afterwards nothing of the old leader reaches the log.
type replicator struct {
	shared    *shared
	roleState *roleState
	watchers  *watchers
	committer *Committer

	lag        atomic.Int64 // how many committed records this log lacked after the leader's last response
	hasFetched atomic.Bool  // a leader has accepted a fetch since the start
	failing    atomic.Bool  // the last response could not be written to the log
}

// errNotFollowing means that the partition has another role by now.
var errNotFollowing = errors.New("the replica does not follow this leader any more")

// inRole calls f if the role is still r. The role cannot change during the call.
func (rep *replicator) inRole(r *role, f func(*commitlog.Log) error) error {
	rep.roleState.logMu.RLock()
	defer rep.roleState.logMu.RUnlock()
	if rep.roleState.Load() != r {
		return errNotFollowing
	}
	return f(r.log)
}

// position is the state of a follower's log that its next fetch reports.
type position struct {
	offset, start int64 // log end offset and log start offset
	leaderEpoch   int32 // the current leader epoch
	lastEpoch     int32 // epoch of the last record, NoEpoch if unknown
}

func (r *role) position() position {
	at := position{offset: r.log.EndOffset(), start: r.log.StartOffset(), leaderEpoch: r.leaderEpoch, lastEpoch: NoEpoch}
	if epoch, ok := r.log.Metadata.LatestEpoch(); ok {
		at.lastEpoch = epoch
	}
	return at
}

// fetchedData is what a follower applies to one log after a fetch. Except for the last two fields, it comes from the leader's response.
type fetchedData struct {
	records       []byte // batches; the last one may be incomplete
	highWatermark int64
	logStart      int64
	// blocksCommits means that this broker's disk is full, and that the leader has long been unable to commit records because
	// of that. appendFetched may then use the disk's reserve of free space.
	blocksCommits bool
	hold          *journal.Hold // lets the partitions of one response share a sync
}

// applyFetched appends the records that were fetched at offset, without changing them, and adopts the
// leader's high watermark and log start offset. Errors are those of
// commitlog.Log.AppendAsFollower, and errNotFollowing.
func (rep *replicator) applyFetched(r *role, offset int64, d fetchedData) error {
	var moved bool
	err := rep.inRole(r, func(log *commitlog.Log) (err error) {
		if log.EndOffset() != offset {
			return errNotFollowing // the log was truncated since; the next fetch has the new offset
		}
		if !rep.hasFetched.Load() { // the load avoids a write in the common case
			rep.hasFetched.Store(true)
		}
		moved, err = rep.writeFetched(r, offset, d)
		return err
	})
	if moved {
		rep.watchers.notify(allChanges, nil)
	}
	rep.committer.awaitStableOffset(r.log) // does not block; notifies the watchers if the last stable offset moves late
	return err
}

// writeFetched changes the log for applyFetched. moved reports whether any offset of the log has changed, even after an error.
func (rep *replicator) writeFetched(r *role, offset int64, d fetchedData) (moved bool, err error) {
	// A new replica of a tiered partition does not know yet whether its local log can begin at this offset. It can if the leader
	// has sent records for the offset, or has no committed ones beyond it. For other logs, ConfirmEnd does nothing.
	if len(d.records) > 0 || d.highWatermark <= offset {
		if err := r.log.Tier.ConfirmEnd(); err != nil {
			return false, err
		}
	}
	if len(d.records) == 0 {
		return rep.adoptOffsets(r.log, d)
	}
	info, appendErr := appendFetched(r.log, d, r.leaderEpoch)
	if appendErr != nil && !vfs.IsNoSpace(appendErr) {
		return false, appendErr
	}
	rep.shared.replicatedIn.Add(int64(info.Bytes))
	// The offsets advance even on a full disk, so that retention can free space.
	offsetsMoved, err := rep.adoptOffsets(r.log, d)
	moved = info.Bytes > 0 || offsetsMoved
	if err != nil {
		return moved, err
	}
	return moved, appendErr
}

// adoptOffsets updates the lag, and takes over the leader's high watermark and log start offset.
func (rep *replicator) adoptOffsets(log *commitlog.Log, d fetchedData) (moved bool, err error) {
	rep.lag.Store(max(d.highWatermark-log.EndOffset(), 0))
	if hw := log.HighWatermark(); hw != d.highWatermark {
		newHW := log.SetHighWatermark(d.highWatermark)
		moved = newHW != hw
	}
	// Delete what the leader has deleted, but only below the high watermark of this replica.
	if start := min(d.logStart, log.HighWatermark()); start > log.StartOffset() {
		return true, log.Retention.AdvanceStartOffset(start)
	}
	return moved, nil
}

// inRoleThenNotify is inRole, and then notifies the watchers in any case.
func (rep *replicator) inRoleThenNotify(r *role, f func(*commitlog.Log) error) error {
	err := rep.inRole(r, f)
	rep.watchers.notify(allChanges, nil)
	return err
}

// endDoubt is called when a log that was in doubt has caught up. endDoubt ends the doubt and returns true, unless the role is
// no longer r.
func (rep *replicator) endDoubt(r *role) bool {
	err := rep.inRole(r, func(log *commitlog.Log) error {
		rep.shared.doubts.clear(log)
		return nil
	})
	return err == nil
}
