package reader

import (
	"context"
	"fmt"
	"io"

	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
)

// This file copies the bytes of a load from the store's response (l.body) into the run's pages. It checks each batch before
// consumers can see it.

// stepPages is how many pages a load reads at most in one step. Consumers get the batches after each step.
const stepPages = 8

// download reads up to the position l.plan.to. The caller does not hold the cache's lock.
func (l *load) download(ctx context.Context) error {
	if l.plan.verifyOnly { // the next batch claims to be huge, which may be damage; check it without keeping its bytes
		position := l.checker.checkedEnd.position
		if err := l.open(ctx, position); err != nil {
			return err
		}
		return l.withKey(checkLength(l.body, position, l.plan.to-position))
	}
	for l.downloadedEnd < l.plan.to {
		// A response that an earlier load has left open may end too early for this one.
		if l.body == nil || l.body.position == l.body.end {
			if err := l.open(ctx, l.downloadedEnd); err != nil {
				return err
			}
			l.growIfAwaited()
		}
		if err := l.step(); err != nil {
			return err
		}
	}
	return nil
}

// open sends a request for the bytes from a position to l.requestEnd. That may be beyond the end of this load, so that the next
// load can use the same response.
func (l *load) open(ctx context.Context, position int64) error {
	l.closeBody()
	c, s := l.cache, l.run.segment
	manifest, err := c.indexes.manifest(ctx, s)
	if err != nil {
		return err
	}
	c.stats.count(s.Partition.Topic, fetchRequests, 1)
	content, err := c.store.OpenLog(ctx, s, manifest, position, l.requestEnd-position)
	if err == nil {
		l.body = &body{ReadCloser: content, position: position, end: l.requestEnd}
	}
	return err
}

// growIfAwaited is called when the store has begun to respond. If the consumer has used up the read-ahead meanwhile, the next loads
// may be twice as large. The wait before a consumer's first read does not count, because no read-ahead could have spared it.
func (l *load) growIfAwaited() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	r := l.run
	if r.awaited() && r.bytesReadInSequence > 0 {
		size := max(l.cache.loadSizeLimit(r), l.plan.to-l.startPosition) // whole chunks or batches can exceed the limit
		r.neededLoadSize = 2 * size
	}
}

// step reads and checks some pages.
func (l *load) step() error {
	// Downloads take turns, so that they do not use all processors. turns.size() is how many bytes one turn may read: at most
	// stepPages pages.
	to := min(l.plan.to, l.body.end, l.downloadedEnd+l.cache.turns.size())
	endTurn := l.cache.turns.take(to - l.downloadedEnd)
	defer endTurn()
	b := l.grow(to)
	var readErr, checkErr error
	l.marks = l.marks[:0]
	for l.downloadedEnd < to && readErr == nil && checkErr == nil {
		sysmon.Enter() // makes frequent system calls cheaper; see package sysmon
		var n int
		n, readErr = io.ReadFull(l.body, b.piece(l.downloadedEnd, to))
		l.downloadedEnd += int64(n)
		l.marks, checkErr = l.checker.advance(&b, l.downloadedEnd, l.marks)
		l.work.Yield() // offers the processor to other threads from time to time
	}
	l.body.position = l.downloadedEnd
	l.publish()
	if readErr != nil && l.bodyIsReused { // the store may have closed the idle response; download then sends a new request
		l.closeBody()
		readErr = nil
	}
	if checkErr != nil {
		return l.withKey(checkErr)
	}
	return readErr
}

// grow adds pages to the run until they reach the position to, and returns the run's buffer. The load must not touch the pages
// before the end of the checked batches, because those can be freed at any time.
func (l *load) grow(to int64) buffer {
	// The load has reserved its pages at its start. An entry is nil if no free page was at hand then. Allocate those of this step
	// before taking the lock.
	for i, p := range l.reservedPages[:min(len(l.reservedPages), stepPages)] {
		if p == nil {
			l.reservedPages[i] = new(page)
		}
	}
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	r := l.run
	n := pagesFor(to - r.pagesEnd())
	r.pages = append(r.pages, l.reservedPages[:n]...)
	clear(l.reservedPages[:n])
	l.reservedPages = l.reservedPages[n:]
	return r.buffer
}

// publish gives the checked batches to the consumers.
func (l *load) publish() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	r := l.run
	wasAwaited := r.awaited()
	r.marks = append(r.marks, l.marks...)
	r.downloadedEnd = l.downloadedEnd
	l.checker.saveTo(r)
	// The download can begin well before the offset that the consumer has asked for. Until it reaches that offset, move the consumer
	// along with it, so that the cache may free the batches on the way.
	if r.checkedEnd().offset <= r.lastReadOffset {
		r.consumerMark = r.checkedEnd()
	}
	if wasAwaited && !r.awaited() { // that batch has arrived
		r.loadTask.err = nil // an earlier failure no longer matters to the consumer
		l.cache.recordUse(r)
		r.partition.wake()
	}
}

// withKey adds the object's key to an error.
func (l *load) withKey(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", l.cache.store.LogKey(l.run.segment), err)
}
