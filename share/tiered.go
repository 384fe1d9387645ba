package share

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file lets a queue deliver records that are only in tiered storage. The reads in this file never block on a download. A read that
// needs a download starts it and fails with replica.ErrNotLoaded, and the queue reads again when the download has ended. The read of a
// record for a dead letter does wait (dead_letter_read.go).

const (
	// tieredRangeBytes is how many bytes of tiered records a batchScanner holds at a time.
	tieredRangeBytes = 1 << 20
	// shortDownload is how long a download is allowed to delay two other things: deliveries from the queue's topics with a lower
	// priority, and Peek.
	shortDownload = time.Second
	// peekPause is how often Peek checks whether the download has ended.
	peekPause = 20 * time.Millisecond
)

// downloadWait tracks whether a share-partition waits for a download from tiered storage. Its fetches then wait like those
// of an empty queue, and its records keep their states. It is safe for concurrent use.
//
// The wait lasts until the next change of the partition. If changeCount is 7 before a read that fails, endsAtChange becomes 8. A
// download that ends during the read has already raised changeCount to 8, so its end cannot be missed.
type downloadWait struct {
	changeCount  atomic.Uint64             // counts the changes of the partition; the end of a download is such a change
	endsAtChange atomic.Uint64             // the wait lasts while changeCount is below this value
	failingSince atomic.Pointer[time.Time] // since when reads have been failing for lack of a download, or nil
}

func (w *downloadWait) partitionChanged() { w.changeCount.Add(1) }

// beforeRead returns the number of the partition's next change, which the caller passes to afterRead.
func (w *downloadWait) beforeRead() (nextChange uint64) { return w.changeCount.Load() + 1 }

// afterRead takes the result of a read. It reports whether the read has failed only because the records are in tiered storage.
func (w *downloadWait) afterRead(nextChange uint64, err error) (needsDownload bool) {
	switch {
	case errors.Is(err, commitlog.ErrRemote):
		// Only openAt turns to tiered storage. This error comes from another access to the local log, so no download has begun. Do
		// not wait: the next read starts the download, in openAt.
		w.reset()
		return true
	case errors.Is(err, replica.ErrNotLoaded): // the download is under way
		w.endsAtChange.Store(nextChange)
		w.failingSince.CompareAndSwap(nil, new(time.Now())) // keeps the time of the first failed read
		return true
	}
	w.reset()
	return false
}

func (w *downloadWait) reset() {
	if w.failingSince.Load() != nil {
		w.endsAtChange.Store(0)
		w.failingSince.Store(nil)
	}
}

// isActive reports whether another read would fail like the last one.
func (w *downloadWait) isActive() bool { return w.changeCount.Load() < w.endsAtChange.Load() }

// isShort reports whether reads have been failing for lack of a download, and for less than shortDownload. Unlike isActive, it stays
// true after a change of the partition, until a read has another result.
func (w *downloadWait) isShort() bool {
	since := w.failingSince.Load()
	return since != nil && time.Since(*since) < shortDownload
}

// readKeysForPeek reads the keys of the next records for Peek, if the queue delivers in the order of keys. While these records are
// being downloaded, it tries again, for at most shortDownload.
func (f *finder) readKeysForPeek(ctx context.Context) {
	for range shortDownload / peekPause {
		f.readKeysAhead()
		if !f.rules().OrderByKey || !f.downloadWait.isShort() {
			return
		}
		if err := async.Sleep(ctx, peekPause); err != nil {
			return
		}
	}
}

// openAt opens the batches from an offset on: some batches of a local segment, or some batches in tiered storage.
func (sc *batchScanner) openAt(offset int64) (err error) {
	sc.openRange, err = sc.log.Reader.ReadAll(sc.cursor, offset, sc.upTo)
	if err == nil {
		return nil
	}
	if !errors.Is(err, commitlog.ErrRemote) {
		return err
	}
	// The offset is only in tiered storage.
	read, err := sc.partition.Tiered(sc.log).Read(replica.RemoteRead{
		Offset:        offset,
		UpTo:          sc.upTo,
		MaxBytes:      tieredRangeBytes,
		MinOne:        true, // at least one batch, even if it is larger
		ReadCommitted: sc.readCommitted,
		Partial:       true, // the scanner may use only the first batch, and ask for the others again
	})
	sc.openRange = read.Range
	// The local log does not know the aborted transactions among tiered records, so keep the list that came with them.
	if sc.openRange.IsRemote() && sc.readCommitted {
		sc.aborted = abortedCache{from: sc.openRange.BaseOffset, upTo: read.Next, list: read.Aborted}
	}
	return err
}
