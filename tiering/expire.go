package tiering

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
)

// expirer applies retention.ms and retention.bytes to a leader's log, and deletes the remote segments that the log no longer
// needs.
type expirer struct {
	// For the metrics.
	lagSegments, lagBytes atomic.Int64 // the remote segments that wait for their deletion, and their size
	computationNS         atomic.Int64 // how long the last computation of the log start offset took
}

// run raises the log start offset, and deletes the remote segments that are obsolete. If except is not nil, it is a failed
// upload, which run skips because the uploading code deletes it. run stops after stepTime, so that uploads get their turn.
// more is true if obsolete segments are left then.
func (e *expirer) run(ctx context.Context, r *round, except *remote.Segment) (more bool, err error) {
	cfg := r.log.Config()
	began := time.Now()
	limits := remote.Retention{MS: cfg.RetentionMS, Bytes: cfg.RetentionBytes, NowMS: began.UnixMilli()}
	start := r.table.RetainedStart(describeLog(r), limits)
	e.computationNS.Store(int64(time.Since(began)))
	if err := r.raiseStart(start, "retention"); err != nil {
		return false, err
	}
	// A segment whose upload was abandoned is deleted twice. r.lateUploads holds it back until the second deletion is due.
	r.lateUploads.prune(r.table)
	obsolete := slices.DeleteFunc(r.table.Obsolete(describeLog(r), limits), func(s *remote.Segment) bool {
		return (except != nil && s.ID == except.ID) || r.lateUploads.waits(s)
	})
	e.setLag(obsolete)
	if len(obsolete) == 0 {
		return false, nil
	}
	if err := r.saveStart(); err != nil { // the new log start offset must be on disk before the segments below it are deleted
		return false, err
	}
	for len(obsolete) > 0 {
		n := min(len(obsolete), catalog.MaxRecords) // one write of segment metadata can record only this many deletions
		if err := r.segmentStore.delete(ctx, r.table, obsolete[:n], r.lateUploads); err != nil {
			return false, err
		}
		obsolete = obsolete[n:]
		if time.Since(began) >= stepTime {
			break
		}
	}
	e.setLag(obsolete)
	return len(obsolete) > 0, nil
}

func (e *expirer) setLag(obsolete []*remote.Segment) {
	var bytes int64
	for _, s := range obsolete {
		bytes += int64(s.Size)
	}
	e.lagSegments.Store(int64(len(obsolete)))
	e.lagBytes.Store(bytes)
}

// describeLog returns what retention needs to know about the log. A local segment that is partly uploaded counts as not
// uploaded, so that no byte counts twice.
func describeLog(r *round) remote.Log {
	backlog := r.log.Tier.Backlog() // the local segments that are not fully uploaded begin at the offset backlog.Base
	return remote.Log{
		Lineage:        r.log.Tier.Lineage(),
		Start:          r.log.StartOffset(),
		Uploaded:       min(r.log.Tier.Uploaded(), backlog.Base-1),
		LocalOnlyBytes: backlog.LocalOnlyBytes,
	}
}
