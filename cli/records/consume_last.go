package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// "consume --last" reads twice. The first pass finds the newest records and their order, and keeps no contents. The second pass reads
// and prints them in chunks. That bounds the memory, however many records are wanted.

// lastBytes limits the size of a chunk. A larger record is a chunk by itself.
const lastBytes = 32 << 20

// recordID is the position of a record.
type recordID struct {
	topicPartition
	offset int64
}

func idOf(r *kgo.Record) recordID { return recordID{topicPartition{r.Topic, r.Partition}, r.Offset} }

// recordInfo is what the first pass keeps of a record.
type recordInfo struct {
	recordID
	time  time.Time
	bytes int
}

// printLast prints the n newest records of all partitions together, the oldest of them first.
func printLast(ctx context.Context, reader *records.Reader, partitions []records.Span, n int, p *printer) error {
	each, err := lastOfEach(ctx, reader, partitions, n)
	if err != nil {
		return err
	}
	// A producer may give a record an older time than the one before it. Raise such times, so that sorting by time keeps the
	// order of offsets within a partition.
	for _, records := range each {
		for i := 1; i < len(records); i++ {
			if records[i].time.Before(records[i-1].time) {
				records[i].time = records[i-1].time
			}
		}
	}
	newest := slices.Concat(each...)
	slices.SortStableFunc(newest, func(a, b recordInfo) int { return a.time.Compare(b.time) })
	newest = newest[max(len(newest)-n, 0):]
	for len(newest) > 0 {
		count := 1 // the number of records in the next chunk
		bytes := newest[0].bytes
		for count < len(newest) && bytes+newest[count].bytes <= lastBytes {
			bytes += newest[count].bytes
			count++
		}
		if err := printInOrder(ctx, reader, newest[:count], p); err != nil {
			return err
		}
		newest = newest[count:]
	}
	return p.flush()
}

// printInOrder reads the wanted records and prints them in that order. It leaves out those that were deleted meanwhile.
// The wanted records of each partition are in the order of their offsets, so one span from the first to the last covers them.
func printInOrder(ctx context.Context, reader *records.Reader, wanted []recordInfo, p *printer) error {
	spans := map[topicPartition]records.Span{}
	for _, r := range wanted {
		s, begun := spans[r.topicPartition]
		if !begun {
			s = records.Span{Topic: r.topic, Partition: r.partition, Next: r.offset}
		}
		s.End = r.offset + 1
		spans[r.topicPartition] = s
	}
	found := make(map[recordID]*kgo.Record, len(wanted))
	err := reader.Read(ctx, slices.Collect(maps.Values(spans)), func(records []*kgo.Record) error {
		for _, r := range records {
			found[idOf(r)] = r
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, info := range wanted {
		if r := found[info.recordID]; r != nil {
			if err := p.print(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// lastOfEach returns the last n records of each partition. Offsets can lack a record, for example after compaction. So the
// function reads backwards from the end in "windows": the last n offsets, then the 2n before those, then 4n, and so on, until it
// has enough records or reaches the start.
func lastOfEach(ctx context.Context, reader *records.Reader, partitions []records.Span, n int) ([][]recordInfo, error) {
	found := make([][]recordInfo, len(partitions))
	index := map[topicPartition]int{}
	ends := make([]int64, len(partitions)) // where the next window of each partition ends
	for i, s := range partitions {
		ends[i] = s.End
		index[topicPartition{s.Topic, s.Partition}] = i
	}
	lastN := func(records []recordInfo) []recordInfo { return records[max(len(records)-n, 0):] }
	for step := int64(n); ; step *= 2 {
		var windows []records.Span
		for i, s := range partitions {
			if len(found[i]) >= n || ends[i] <= s.Next { // s.Next is the start of the partition
				continue
			}
			begin := max(ends[i]-step, s.Next)
			windows = append(windows, records.Span{Topic: s.Topic, Partition: s.Partition, Next: begin, End: ends[i]})
			ends[i] = begin
		}
		if len(windows) == 0 {
			return found, nil
		}
		parts := make([][]recordInfo, len(partitions)) // the last n records of each partition's window
		err := reader.Read(ctx, windows, func(group []*kgo.Record) error {
			i := index[idOf(group[0]).topicPartition] // all records of one call belong to one partition
			for _, r := range group {
				parts[i] = append(parts[i], recordInfo{recordID: idOf(r), time: r.Timestamp, bytes: records.MemoryOf(r)})
			}
			parts[i] = lastN(parts[i])
			return nil
		})
		if err != nil {
			return nil, err
		}
		for i, part := range parts {
			found[i] = lastN(append(part, found[i]...)) // the window lies before the records found so far
		}
	}
}
