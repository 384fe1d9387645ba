package records

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// Chunk is a part of a partition's log, as a broker sent it in a Fetch response. [Chunk.Walk] decodes it, and passes each
// record to a callback, the visitor.
type Chunk struct {
	Topic     string
	Partition int32
	Batches   []byte // the last one may be cut off
	Aborted   []abortedTransaction
	// Decided says that all transactions in the chunk have ended, so those that Aborted does not list are committed.
	Decided bool
	// VisitorWaits says that the visitor may block, for example on a schema registry. Walk then decompresses into a private
	// copy. Otherwise it uses memory that the whole process shares, and that a broker also needs for its producers.
	VisitorWaits bool
	// Used is the size of the batches that Walk has read.
	Used int64

	skipAborted bool // Walk does not open the batches of aborted transactions
	// strict makes Walk verify checksums, limit the number of a record's headers, and fail at a batch that it cannot read.
	strict bool
	// maxBatchBytes is [Reader.MaxBatchBytes], and maxMessageBytes is the topic's setting. Both may be 0.
	maxBatchBytes   int
	maxMessageBytes int32
}

// Base returns the first offset of the first batch, or math.MaxInt64 if the chunk has no whole batch.
func (c *Chunk) Base() int64 {
	first, _, err := record.NextEntry(c.Batches)
	if err != nil {
		return math.MaxInt64
	}
	return first.BaseOffset()
}

// limit returns the size up to which a batch is decompressed. That is maxBatchBytes if it is set. Otherwise it is the
// largest of 32 MiB, twice maxMessageBytes, and twice the batch's compressed size.
func (c *Chunk) limit(b record.Batch) int {
	return cmp.Or(c.maxBatchBytes, record.MaxDecompressed(max(c.maxMessageBytes, int32(len(b)))))
}

// Walk calls visit for each record with an offset in [from, to), until visit returns false. Unless c.strict is set, a batch that
// cannot be read is visited like a single record, with Info.Unreadable set. Walk returns the offset after the last record that it
// has visited or skipped.
func (c *Chunk) Walk(from, to int64, visit func(*Record) bool) (next int64, err error) {
	slices.SortFunc(c.Aborted, func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	w := walk{chunk: c, visit: visit, next: from, to: to, abortedAhead: c.Aborted, inAbortedTxn: map[int64]bool{}}
	for rest := c.Batches; w.next < to && !w.stopped; {
		var b record.Batch
		b, rest, err = record.NextEntry(rest)
		if errors.Is(err, record.ErrTruncated) {
			break
		}
		if err != nil {
			return w.next, fmt.Errorf("after offset %d: %w", w.next-1, err)
		}
		c.Used += int64(len(b))
		if err := w.batch(b); err != nil {
			return w.next, err
		}
	}
	return w.next, nil
}

// walk is the state of one call of [Chunk.Walk].
type walk struct {
	chunk    *Chunk
	visit    func(*Record) bool
	stopped  bool  // visit has returned false
	next, to int64 // the offsets in [next, to) remain to be visited
	removed  int64 // how many offsets compaction has removed since the last visited record; for the next one's Removed

	abortedAhead []abortedTransaction // the aborted transactions that begin after the current batch, by first offset
	inAbortedTxn map[int64]bool       // by producer id: its current transaction is one that was aborted
}

// batch visits the records of a batch, or of a message in a format before 0.11.
func (w *walk) batch(b record.Batch) error {
	r := Record{Info: w.enterBatch(b), topic: w.chunk.Topic, leaderEpoch: record.NoLeaderEpoch}
	end := min(record.EntryEnd(b), w.to)
	if end <= w.next {
		return nil
	}
	if w.canSkip(b, r.Transaction) {
		w.removed += max(b.BaseOffset()-w.next, 0) // compaction has removed the offsets in a gap before the batch
		w.next = end
		return nil
	}
	if err := w.records(b, &r); err != nil {
		return w.handleUnreadable(b, &r, end, err)
	}
	if !w.stopped && w.next < end { // all records are visited, but the batch ends later: compaction has removed its last ones
		w.removed += end - w.next
		w.next = end
	}
	return nil
}

// canSkip reports whether the header of a batch shows that it has nothing to visit.
func (w *walk) canSkip(b record.Batch, transaction Transaction) bool {
	if b.Magic() < 2 { // a message in an old format is in no transaction, and its header does not tell its first offset
		return false
	}
	isAfterWanted := b.BaseOffset() >= w.to
	return isAfterWanted || b.IsControl() || (transaction == Aborted && w.chunk.skipAborted)
}

// handleUnreadable deals with a batch whose records have failed with err. A strict walk ends with an error. Any other walk, as in
// the web console, visits one placeholder for the unread offsets before end.
func (w *walk) handleUnreadable(b record.Batch, r *Record, end int64, err error) error {
	tooLarge := errors.Is(err, record.ErrTooLarge)
	switch {
	case w.chunk.strict && tooLarge:
		return fmt.Errorf("%w; the limit is %d bytes, and --max-batch-bytes raises it", err, w.chunk.limit(b))
	case w.chunk.strict:
		return err
	case w.next >= end: // all wanted records were visited before the error
		return nil
	}
	if tooLarge {
		err = fmt.Errorf("it decompresses to more than %d MiB, which is the console's limit; read it with gracchus consume",
			w.chunk.limit(b)>>20)
	}
	*r = Record{Info: Info{Partition: r.Partition, Codec: r.Codec, Time: -1, ProducerID: r.ProducerID, Unreadable: err}}
	w.step(r, max(w.next, b.BaseOffset()))
	w.next = end // skip the rest of the batch
	return nil
}

// enterBatch returns what all records of a batch have in common. It must be called for each batch, also for a skipped one,
// because it keeps w.abortedAhead and w.inAbortedTxn up to date.
func (w *walk) enterBatch(b record.Batch) Info {
	if b.Magic() < 2 {
		m := record.Message(b)
		return Info{Partition: w.chunk.Partition, Codec: m.Codec(), TimeType: m.TimestampType(), ProducerID: record.NoProducerID}
	}
	for len(w.abortedAhead) > 0 && w.abortedAhead[0].FirstOffset <= b.LastOffset() {
		w.inAbortedTxn[w.abortedAhead[0].ProducerID] = true
		w.abortedAhead = w.abortedAhead[1:]
	}
	info := Info{Partition: w.chunk.Partition, Codec: b.Codec(), TimeType: b.TimestampType(), ProducerID: b.ProducerID()}
	switch {
	case b.IsControl(): // an abort marker ends the producer's aborted transaction
		if m, ok, _ := record.ParseMarker(b); ok && m.Type == record.ControlAbort {
			delete(w.inAbortedTxn, b.ProducerID())
		}
	case !b.IsTransactional():
	case !w.chunk.Decided:
		info.Transaction = Undecided
	case w.inAbortedTxn[b.ProducerID()]:
		info.Transaction = Aborted
	default:
		info.Transaction = Committed
	}
	return info
}

// records decompresses a batch and visits its records. r has what they have in common, and is reused for each of them.
func (w *walk) records(b record.Batch, r *Record) error {
	if w.chunk.strict {
		if err := checkCRC(b); err != nil {
			return err
		}
	}
	if b.Magic() < 2 {
		for one, err := range w.chunk.messageRecords(record.Message(b)) {
			if err != nil {
				return err
			}
			r.Record = record.Record{Key: one.Key, Value: one.Value}
			r.Time = one.Timestamp
			wantsMore := w.step(r, one.Offset)
			if !wantsMore {
				return nil
			}
		}
		return nil
	}
	r.leaderEpoch = b.LeaderEpoch()
	// A decoded header takes headerBytes of memory even if it is empty, so the size limit also limits the number of headers.
	maxHeaders := w.chunk.limit(b) / headerBytes
	for one, err := range w.chunk.batchRecords(b) {
		if err != nil {
			return err
		}
		offset := b.Offset(one)
		isWanted := w.next <= offset && offset < w.to
		if w.chunk.strict && isWanted && int(one.HeaderCount) > maxHeaders {
			return fmt.Errorf("the record at offset %d has %d headers, which count as %d bytes each: %w",
				offset, one.HeaderCount, headerBytes, record.ErrTooLarge)
		}
		r.Record = one
		r.Time = b.Timestamp(one)
		wantsMore := w.step(r, offset)
		if !wantsMore {
			return nil
		}
	}
	return nil
}

func checkCRC(entry record.Batch) error {
	if entry.Magic() < 2 {
		return record.Message(entry).CheckCRC()
	}
	return entry.CheckCRC()
}

// step visits a record if its offset is wanted. It reports whether later records of the batch are wanted.
func (w *walk) step(r *Record, offset int64) bool {
	if offset < w.next {
		return true
	}
	if offset >= w.to {
		return false
	}
	r.Offset = offset
	r.Removed = w.removed + offset - w.next
	w.next = offset + 1
	w.removed = 0
	w.stopped = !w.visit(r)
	return !w.stopped
}
