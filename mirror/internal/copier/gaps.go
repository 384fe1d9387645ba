package copier

import (
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Compaction at the source leaves gaps in the offsets. If a gap had a tombstone or a transaction marker, the copy may keep a record
// that should be gone.
//
// Partition.upToDateAt is a time: the tombstones and markers that were written before it are copied, or not needed. The source
// keeps the later ones for delete.retention.ms. So a gap is harmless until that much time has passed since upToDateAt. A later gap
// raises a doubt.

// guardAgainstLostTombstones returns nil if the batches in r may be appended now. highWatermark is the source's.
func (p *Partition) guardAgainstLostTombstones(log *commitlog.Log, r run, highWatermark int64) error {
	hasOnlyThisResponse := log.StartOffset() >= p.logEndBeforeResponse
	if hasOnlyThisResponse {
		p.upToDateAt = time.Now() // the log has no older record that a lost tombstone should have deleted
	} else if r.gaps && log.Config().Compact {
		if err := p.admitGap(log); err != nil {
			return err
		}
	}
	if r.end == highWatermark && log.Config().Compact {
		// A topic is promoted when it has no lag. The lag is about to be 0, so an open doubt, if there is one, must block the
		// promotion from now on.
		p.doubt.blockPromotion()
	}
	return nil
}

// admitGap returns nil if batches with a gap may be appended. If the gap raises a doubt, the topic's settings must first mark the
// partition as unverified, in case the leader changes. Until they do, admitGap returns errMarkNotStored.
func (p *Partition) admitGap(log *commitlog.Log) error {
	cfg := log.Config()
	p.upToDateAt = later(p.upToDateAt, p.progress.lastCaughtUpAt())
	if time.Since(p.upToDateAt) < config.Milliseconds(cfg.DeleteRetentionMS) {
		return nil
	}
	_, inTransaction := log.Producers.OpenSince()
	isMarkStored := cfg.MirrorStopped[p.name.Partition] == unverifiedMark // the setting lists unverified partitions as well as stopped ones
	g := gap{sourceEpoch: p.sourceEpoch, responseStart: p.logEndBeforeResponse, inTransaction: inTransaction}
	mayAppend := p.doubt.add(g, isMarkStored, time.Now())
	async.Signal(p.copier.wakeVerifier)
	if mayAppend {
		return nil
	}
	p.copier.signalUrgent() // asks for the setting to be written
	return errMarkNotStored
}

// advanceUpToDateAt moves upToDateAt to the timestamp of a copied batch. The tombstones that the log still lacks come after that
// batch, so they were not written earlier. A timestamp in the future cannot be true, and is ignored.
func (p *Partition) advanceUpToDateAt(ms int64) {
	if t := time.UnixMilli(ms); t.Before(time.Now()) {
		p.upToDateAt = later(p.upToDateAt, t)
	}
}
