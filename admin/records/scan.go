package records

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxCopiedHeaders bounds the memory of a copy: an empty header takes two bytes in a batch, and far more in a copy.
const maxCopiedHeaders = 100_000

// Copy is a record with memory of its own. A Record, in contrast, points into its batch, and is valid only while that batch is
// "open", which means decompressed.
type Copy struct {
	Info
	Record *kgo.Record // nil if the batch is unreadable, or if the record has more than 100,000 headers
}

// Scan says which records of a partition to copy.
type Scan struct {
	Partition int32
	Next, End int64 // the offsets from Next to before End
	// Committed leaves out aborted transactions, and stops at an open one.
	Committed bool
	// Keep selects records. Nil selects all.
	Keep func(*Record) bool
	// DeliveryBytes limits the memory of the copies in one call of deliver. The last copy may exceed it.
	DeliveryBytes int
}

// Scan calls deliver with copies of records, and moves s.Next past them. It skips what retention has deleted, and stops early
// if the log ends before s.End.
//
// Inside a broker, an open batch takes memory that producers need too. No batch is open while deliver runs, so deliver may be slow.
func (t *Topic) Scan(ctx context.Context, s *Scan, deliver func([]Copy) error) error {
	for s.Next < s.End {
		c, err := t.Fetch(ctx, s.Partition, s.Next, fetchPartitionBytes)
		if errors.Is(err, kerr.OffsetOutOfRange) { // if retention has deleted s.Next, go on at the log's start
			if start, startErr := t.Start(ctx, s.Partition); startErr == nil && start > s.Next {
				s.Next = start
				continue
			}
		}
		if err != nil {
			return err
		}
		// c.Decided means that all transactions in the batches have ended. Fetch does not mix batches from below and above the last
		// stable offset, so an undecided chunk means that the scan has reached an open transaction.
		atOpenTransaction := s.Committed && !c.Decided
		if len(c.Batches) == 0 || atOpenTransaction {
			return nil
		}
		c.skipAborted = s.Committed
		copies, next, err := s.copyFrom(ctx, &c)
		if err != nil {
			return err
		}
		if next == s.Next {
			return fmt.Errorf("partition %d: the broker sent no whole batch at offset %d", s.Partition, next)
		}
		if err := deliver(copies); err != nil {
			return err
		}
		s.Next = next
	}
	return nil
}

// copyFrom copies the wanted records of a chunk, up to s.DeliveryBytes. next is the offset at which the scan goes on.
func (s *Scan) copyFrom(ctx context.Context, c *Chunk) (copies []Copy, next int64, err error) {
	size := 0
	next, err = c.Walk(s.Next, s.End, func(r *Record) bool {
		unwanted := r.Unreadable == nil && s.Keep != nil && !s.Keep(r) // the caller always learns of an unreadable batch
		if unwanted {
			return ctx.Err() == nil
		}
		one := Copy{Info: r.Info}
		if r.Unreadable == nil && r.HeaderCount <= maxCopiedHeaders {
			one.Record = r.copy()
			size += MemoryOf(one.Record)
		}
		copies = append(copies, one)
		return size < s.DeliveryBytes && ctx.Err() == nil
	})
	return copies, next, err
}

// Read is like [Topic.Scan] for a caller that needs all records from next to before end. It is an error if one cannot
// be copied, or if the scan stops early.
func (t *Topic) Read(ctx context.Context, partition int32, next, end int64, committed bool, deliver func([]*kgo.Record) error) error {
	s := Scan{Partition: partition, Next: next, End: end, Committed: committed, DeliveryBytes: 2 << 20}
	err := t.Scan(ctx, &s, func(copies []Copy) error {
		var all []*kgo.Record
		for _, c := range copies {
			if c.Record == nil {
				cause := c.Unreadable
				if cause == nil {
					cause = fmt.Errorf("it has more than %d headers", maxCopiedHeaders)
				}
				return fmt.Errorf("offset %d of partition %d of topic %s cannot be read: %w", c.Offset, partition, t.Name, cause)
			}
			all = append(all, c.Record)
		}
		return deliver(all)
	})
	if err == nil && s.Next < end {
		return fmt.Errorf("partition %d of topic %s: offset %d: %w", partition, t.Name, s.Next, kerr.OffsetNotAvailable)
	}
	return err
}
