package copier

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file applies a fetch response to the logs here, and decides which partitions stay in the session.

// parallelSyncs is how many partitions may wait for the disk at a time.
const parallelSyncs = 16

// responsePart is the part of a response for one partition.
type responsePart struct {
	*kmsg.FetchResponseTopicPartition
	partition       *Partition
	log             *commitlog.Log
	requestedOffset int64 // partition.fetchOffset at the time of the request
	logEndBefore    int64 // the log end offset here before this part is applied
	err             error
}

// hasAdvanced reports whether applying the part has changed the offset of the next fetch.
func (part *responsePart) hasAdvanced() bool {
	return part.partition.fetchOffset != part.requestedOffset
}

// apply appends the records of a response, and returns the bytes of the partitions that have advanced. largest is the part
// of these with the most bytes, or nil.
func (f *fetcher) apply(ctx context.Context, resp *kmsg.FetchResponse) (bytes int64, largest *responsePart) {
	all := f.partsOf(resp)
	if f.conn.FetchesByName() {
		all = f.dropRecreatedTopics(ctx, all) // without topic ids, the records could be from a new topic with the same name
	}
	f.activity.begin(awaitsAppend)
	f.appendParts(ctx, all)
	for i := range all {
		part := &all[i]
		if part.hasAdvanced() {
			bytes += int64(len(part.RecordBatches))
			f.markServed(part.partition)
			if largest == nil || len(part.RecordBatches) > len(largest.RecordBatches) {
				largest = part
			}
		}
		f.planNextFetch(part)
	}
	return bytes, largest
}

// partsOf returns the parts that can be applied, at most one for each partition. A partition with an error is dropped
// from the session, and will be tried again later.
func (f *fetcher) partsOf(resp *kmsg.FetchResponse) (all []responsePart) {
	seen := map[*Partition]bool{}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			q := &t.Partitions[j]
			p := f.session.find(t, q.Partition)
			if p == nil || seen[p] {
				continue
			}
			seen[p] = true
			if len(q.RecordBatches) > 0 && f.copier.Rate.Limited() {
				f.copier.Rate.Record(len(q.RecordBatches), time.Now())
			}
			if q.HighWatermark < 0 { // the source does not know it
				q.HighWatermark = p.sourceEnd
			}
			log, err := p.leadership.Log()
			if err == nil {
				err = p.fetchError(q.ErrorCode)
			}
			switch {
			case p.closed.Load():
				f.session.remove(p)
			case err != nil:
				f.drop(p, err)
			default:
				all = append(all, responsePart{
					FetchResponseTopicPartition: q,
					partition:                   p,
					log:                         log,
					requestedOffset:             p.fetchOffset,
					logEndBefore:                log.EndOffset(),
				})
			}
		}
	}
	return all
}

// appendParts appends each part, and stores its error in it.
//
// Appends normally run one after the other. But the first batch of a leader epoch makes a log sync a file, and when the source
// has restarted, all partitions get such a batch at once. These appends therefore run in parallel, if they are small.
func (f *fetcher) appendParts(ctx context.Context, all []responsePart) {
	var syncs errgroup.Group
	syncs.SetLimit(parallelSyncs)
	for i := range all {
		part := &all[i]
		isSmall := len(part.RecordBatches) > 0 && len(part.RecordBatches) <= maxAppendBytes
		// The append will probably sync a file if the last record here has another epoch than the source's leader.
		if len(all) > 1 && isSmall && part.log.Metadata.EpochAt(part.logEndBefore-1) != part.partition.sourceEpoch {
			syncs.Go(func() error {
				part.err = f.appendPart(ctx, part, func(int) {}) // a small append needs no pause
				return nil
			})
		} else {
			// Pause between appends in favour of this broker's producers.
			part.err = f.appendPart(ctx, part, func(bytes int) { f.giveWay(ctx, bytes) })
		}
	}
	_ = syncs.Wait() // each part has its own error
}

// planNextFetch decides whether the partition stays in the session, and updates its state.
func (f *fetcher) planNextFetch(part *responsePart) {
	p := part.partition
	if part.err != nil {
		p.appendFailed = true
		f.drop(p, part.err)
		return
	}
	p.sourceEnd = part.HighWatermark
	if part.hasAdvanced() {
		f.session.put(p) // the next request names the new offset
	}
	awaitsComparison := p.awaitsComparison()
	hasGrown := part.log.EndOffset() != part.logEndBefore
	sourceHasMore := part.logEndBefore < part.HighWatermark
	mayStillFail := p.appendFailed && sourceHasMore && !hasGrown // no append has succeeded since the one that failed
	if awaitsComparison || mayStillFail {
		return // only a later response shows whether the partition can go on
	}
	p.appendFailed = false
	previousState := p.progress.recordFetch(part, p.fetchOffset, &f.lastSuccessAt)
	f.copier.recordSuccess(p, previousState)
	switch {
	case p.isBehind() && p.awaitsFollowers(): // the leader here must not run so far ahead that its followers leave the ISR
		f.session.remove(p)
		f.paused = append(f.paused, p)
	case f.isSlow && p.fetchOffset > p.slowUntil:
		// The partition has passed the offset slowUntil, and so returns to an ordinary fetcher.
		p.slowUntil = 0
		f.reassign(p)
	}
}

// fetchError returns the error for the code with which the source has answered a fetch of the partition.
func (p *Partition) fetchError(code int16) error {
	if code != kerr.CorruptMessage.Code {
		return source.ErrorForCode(code)
	}
	return source.Stop(mirrorstatus.Damaged, "the source's log is damaged at offset %d; if no replica is intact there, run %s there",
		p.fetchOffset, replicastatus.SkipCommand(p.name.Topic, p.name.Partition))
}
