package reader

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// load is one download that extends a run. It is a background job. startLoad reserves its memory, perform downloads without the
// cache's lock, and finish stores the result with the lock.
//
// The length in a batch's header might be damaged. So a batch that claims to be huge first gets a load with plan.verifyOnly, which
// verifies the checksum and keeps no bytes. Only a second load reserves the memory for that batch.
//
// One goroutine owns a load.
type load struct {
	cache         *cache
	run           *run
	plan          plan    // where the load ends, and how much memory it needs
	reservedPages []*page // they are not in the run yet
	storeRequest

	startPosition int64
	downloadedEnd int64      // the position that the download has reached, which may be inside a batch
	checker       checker    // verifies the downloaded batches; its checkedEnd is the end of the last valid one
	marks         []mark     // the boundaries between batches that checker has just found; the slice is reused
	work          yield.Work // offers the processor to other threads from time to time
}

func (l *load) downloadedBytes() int64 { return l.downloadedEnd - l.startPosition }

// startLoad starts a load. The caller holds the cache's lock.
func (c *cache) startLoad(r *run, p plan) {
	l := &load{
		cache:         c,
		run:           r,
		plan:          p,
		startPosition: r.downloadedEnd,
		downloadedEnd: r.downloadedEnd,
		checker:       r.newChecker(),
	}
	l.storeRequest = c.beginRequest(r, p)
	l.reservedPages = c.memory.reserve(p.bytes(), p.pages)
	c.runningLoads++
	c.throttle.record(p.to - r.downloadedEnd)
	c.startTask(r.partition, &r.loadTask, l)
}

// perform downloads the batches, and updates the metrics and the partition's status.
func (l *load) perform(ctx context.Context) error {
	c, s := l.cache, l.run.segment
	began := time.Now()
	firstOffset := l.checker.checkedEnd.offset
	err := l.download(ctx)
	nextLoadCanUseBody := err == nil && !l.plan.verifyOnly && l.body.position != l.body.end
	if !nextLoadCanUseBody {
		l.closeBody()
	}
	c.stats.busy.Add(int64(time.Since(began)))
	c.stats.count(s.Partition.Topic, fetchBytes, l.downloadedBytes())
	c.indexes.forgetIfBadObject(s, err)
	if err == nil {
		c.updateReadStatus(ctx, *s.Partition, firstOffset, l.checker.checkedEnd.offset-1, nil) // may clear an earlier failure
	} else {
		c.reportFailure(ctx, s, max(l.checker.checkedEnd.offset, l.run.minOffset), err)
	}
	return err
}

// finish ends the load, and queues the run again if it needs another one. The result errUnfinished is no failure: a
// further load is needed, and follows without a pause.
func (l *load) finish(err error) error {
	c, r := l.cache, l.run
	c.runningLoads--
	c.memory.used -= l.plan.scratch // the memory for decoding; startLoad has reserved it as a part of plan.bytes()
	c.memory.release(l.reservedPages)
	c.endRequest(r, l.storeRequest)
	r.loadedAt = time.Now()
	r.txns = l.checker.txns // the next load goes on tracking these transactions
	if err != nil {
		return c.handleFailedLoad(r, err)
	}
	if l.plan.verifyOnly {
		r.confirmNextBatchLength()
	}
	c.enqueue(r)
	consumerStillWaits := r.queue == &c.awaitedQueue
	if consumerStillWaits { // the run's next load comes first, and is twice as large
		c.awaitedQueue.MoveToFront(r.place)
		r.loadSize = max(r.loadSize, 2*l.downloadedBytes())
		return errUnfinished
	}
	return nil
}

// handleFailedLoad drops the incomplete or damaged batch at the run's end. It returns err, or errUnfinished if the run starts over.
func (c *cache) handleFailedLoad(r *run, err error) error {
	r.dropUnchecked(&c.memory)
	r.forgetNextBatchLength()
	// If the offset index has pointed to the batch that seems damaged, the index may be wrong instead.
	isIndexedBatch := r.layout.indexPosition > 0 && r.checkedEnd().position == r.layout.indexPosition
	if isIndexedBatch && errors.Is(err, objects.ErrDamaged) {
		r.layout = nil     // makes the cache look up the run's first position again
		r.readAheadEnd = 0 // cancels the read-ahead
		r.badIndexes++
		return errUnfinished
	}
	return err
}
