package fetch

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file turns the read of one partition into a result of a fetch.
//
// A fetch whose results have too few bytes waits for more, unless one of them sets c.mustRespondNow.

func (c *collector) collectOne(index uint32) {
	e := &c.set.entries[index] // has what the client has asked for (e.data), and the offsets in the previous response
	read, readErr := c.readAndWatch(index)
	recordBytes := read.Range.Len          // keepFileOrLoad may move the records out of the range
	c.set.setDownload(index, read.Pending) // nil unless the records must first be downloaded from tiered storage
	// The leader may have noted a wrong offset for a follower, for example from an abandoned fetch that arrived late. The mark makes
	// the session's next fetch report the right offset again.
	if read.PositionDiffers {
		c.set.markWrongPosition(index)
	}

	result := Result{Key: e.key(), Offset: e.data.Offset, MaxBytes: e.data.MaxBytes, Err: readErr, ReadResult: read}
	if downloadFailed := read.Pending != nil && read.Pending.Err != nil; downloadFailed {
		result.Err = read.Pending.Err
		result.ReadResult = noResult
	}
	if isInLocalFile := !read.Range.IsRemote() && read.Range.File != nil; isInLocalFile {
		c.keepFileOrLoad(&result, read.Range)
	}
	// A failed read is reported at once. After a failed download the fetch still waits, so that the client does not retry without a pause.
	if readErr != nil || c.isUrgent(e, &read) {
		c.mustRespondNow = true
	}

	offsetsChanged := read.HighWatermark != e.highWatermark || read.LogStart != e.logStart
	hasNews := recordBytes != 0 || result.Err != nil || offsetsChanged || isRedirected(&read)
	if !c.isFullFetch && !hasNews {
		c.leaveOut(index, &read)
		return
	}
	if c.results == nil {
		c.results = newResults(1)
	}
	c.results = append(c.results, result)
	c.resultIndexes = append(c.resultIndexes, index)
	c.bytes += int64(recordBytes)
}

// leaveOut handles a partition that an incremental response omits. If it has unread records, a later fetch must read it again.
func (c *collector) leaveOut(index uint32, res *replica.ReadResult) {
	if res.Throttled { // keep it out of the queue of partitions to read, because it must not wake a fetch that waits
		c.throttled = append(c.throttled, index)
	} else if needsAnotherFetch(&c.set.entries[index], res) { // there was no room for its records, or the client asked for 0 bytes
		c.set.enqueue(index)
	}
}

// isUrgent reports whether a read without an error must be sent without waiting for more.
func (c *collector) isUrgent(e *entry, res *replica.ReadResult) bool {
	if res.Range.IsRemote() || isRedirected(res) { // IsRemote: the records are from tiered storage
		return true
	}
	if c.nextBatchTooLarge(e, res) { // waiting does not make the batch fit
		return true
	}
	// If consumers read from a follower, they see new records only when that follower learns the new high watermark.
	return e.awaitsHighWatermark && !c.isFullFetch && res.HighWatermark != e.highWatermark
}

// isRedirected reports whether the reader must truncate its diverging log, or read from another replica.
func isRedirected(res *replica.ReadResult) bool {
	return res.Diverging.Epoch >= 0 || res.Preferred >= 0
}

// nextBatchTooLarge reports whether a read has returned no records only because the partition's next batch does not fit
// into the response.
func (c *collector) nextBatchTooLarge(e *entry, res *replica.ReadResult) bool {
	if res.Range.Len != 0 || res.Throttled || e.needsDownload {
		return false
	}
	limited := c.bytes > 0 || c.req.HardLimits // otherwise the first batch is returned whatever its size
	return limited && e.data.MaxBytes > 0 && hasUnreadRecords(e, res)
}

// hasUnreadRecords reports whether the requested offset is below res.End, the offset up to which this reader may read.
func hasUnreadRecords(e *entry, res *replica.ReadResult) bool { return e.data.Offset < res.End }

// needsAnotherFetch reports whether the reader will fetch the partition again even if it does not change.
func needsAnotherFetch(e *entry, res *replica.ReadResult) bool {
	hasRecordsAtHand := hasUnreadRecords(e, res) && res.Pending == nil // they need no download
	return hasRecordsAtHand || isRedirected(res)
}

// maxOpenFiles is how many files one response keeps open, so that a fetch of ten thousand partitions does not need ten thousand
// descriptors. The records of further partitions are read into memory, within the byte limit of the response.
//
// While the broker is short of descriptors (FilesScarce), a response keeps no file open at all. A slow client would hold the
// descriptors until it has read the response.
const maxOpenFiles = 64

// keepFileOrLoad lets a result keep the file of its records open, or else reads them into memory.
func (c *collector) keepFileOrLoad(result *Result, records commitlog.Range) {
	if c.openFiles < maxOpenFiles && !records.FilesScarce() {
		c.openFiles++
		return
	}
	if err := result.load(); err != nil {
		result.Err = err
		c.mustRespondNow = true
	}
}

// load moves the records from r.Range to r.Loaded, in memory. It releases their file, and r.Range.Len becomes 0.
func (r *Result) load() (err error) {
	if r.Loaded, err = r.Range.AppendTo(nil); err != nil {
		err = fmt.Errorf("read the records of %s-%d: %w", r.Topic, r.Partition, err)
	}
	r.Range.Release()
	return err
}
