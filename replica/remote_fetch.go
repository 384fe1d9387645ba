package replica

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A fetch does not block on a download from tiered storage. It gets no records at first, and reads again when the download has ended.

// Pending describes records that a fetch does not get yet, because they are in tiered storage. The partition's watchers
// are notified when the fetch should read again.
type Pending struct {
	Err error // why the last download has failed, or nil
	// Wait is how long the fetch may wait for the download if it has no records of other partitions, even if its own maximum
	// wait is shorter.
	Wait time.Duration

	reader RemoteReader // may be nil
}

// waitWithoutTiering is Pending.Wait on a broker that has tiered storage turned off. It keeps clients from fetching in a busy loop.
const waitWithoutTiering = 500 * time.Millisecond

// Expire counts a fetch that has waited in vain.
func (p *Pending) Expire() {
	if p.reader != nil {
		p.reader.CountExpiredFetch()
	}
}

// completeRead completes the result of Partition.Read for an offset below the local start offset. A consumer gets the
// records if they are downloaded, and result.Pending otherwise.
func (t TieredLog) completeRead(req *ReadRequest, result ReadResult) (ReadResult, error) {
	p := t.partition
	if req.fromFollower() { // a follower does not fetch remote records; the error below makes it skip them
		moved := noReadResult
		moved.HighWatermark = result.HighWatermark
		moved.LogStart = result.LogStart
		return moved, fmt.Errorf("read of %v at %d: %w", p.tp, req.Offset, kerr.OffsetMovedToTieredStorage)
	}
	read, err := t.Read(RemoteRead{
		Offset:        req.Offset,
		UpTo:          result.End,
		MaxBytes:      req.MaxBytes,
		MinOne:        req.MinOne,
		ReadCommitted: req.ReadCommitted,
		WithoutGaps:   req.WithoutGaps,
	})
	if err == nil {
		result.Range = read.Range
		if read.AtLastGap && req.WithoutGaps {
			result.End = req.Offset
		} else if read.AtLastGap {
			result.Range = t.gapAt(req.Offset, result.End)
		}
		result.Aborted = append(result.Aborted, read.Aborted...)
		return result, nil
	}
	if !errors.Is(err, ErrNotLoaded) {
		return noReadResult, p.readError(err)
	}
	// The download is still running, or has failed. Either way the fetch waits.
	result.Pending = &Pending{Wait: waitWithoutTiering, reader: p.shared.remoteReader}
	if result.Pending.reader != nil {
		result.Pending.Wait = result.Pending.reader.FetchWait()
	}
	if !errors.Is(err, ErrDownloading) {
		result.Pending.Err = err
	}
	return result, nil
}

// gapAt returns a gap that begins at offset, and ends at most at upTo. A read of tiered storage skips the batches of a gap. If no
// record follows, a consumer or a mirror needs this batch instead, or it would lag behind for as long as the partition is idle.
func (t TieredLog) gapAt(offset, upTo int64) commitlog.Range {
	epoch, lastOfEpoch := t.log.Tier.Lineage().EpochAt(offset)
	if epoch < 0 { // retention has just deleted the offset
		return commitlog.Range{}
	}
	gap := record.Gap(int32(min(upTo-offset, lastOfEpoch+1-offset, math.MaxInt32)))
	gap.SetBaseOffset(offset)
	gap.SetLeaderEpoch(epoch)
	return commitlog.RangeOf(builtBatch{bytes.NewReader(gap)}, 0, len(gap), offset)
}

// builtBatch is a commitlog.Source in memory.
type builtBatch struct{ *bytes.Reader }

func (b builtBatch) Clone() commitlog.Source { return b }
func (b builtBatch) Release()                {}
