package machine

import (
	"errors"
	"slices"
	"sort"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// memLog is the log of a relay partition in memory.
type memLog struct {
	batches      []record.Batch
	start, end   int64
	committed    int64
	endAtTrim    int64 // the log is synced up to here
	openSince    int64 // the first offset of the open transaction, or −1
	aborted      []Aborted
	segmentBytes int64
	sealed       []Segment
	activeBytes  int64
	reads        int
	readBytes    int64
	appendErr    error
	// beforeOffsets, if it is set, runs once, at the start of the next call of Offsets.
	beforeOffsets func()
}

func (l *memLog) Offsets() (Offsets, error) {
	if hook := l.beforeOffsets; hook != nil {
		l.beforeOffsets = nil
		hook()
	}
	o := Offsets{Start: l.start, Stable: l.committed, Committed: l.committed, End: l.end}
	if l.openSince >= 0 {
		o.Stable = min(o.Stable, l.openSince)
	}
	return o, nil
}

func (l *memLog) index(offset int64) int {
	return sort.Search(len(l.batches), func(i int) bool { return l.batches[i].NextOffset() > offset })
}

func (l *memLog) Read(buffer func(int) []byte, from, end int64, maxBytes int) ([]byte, error) {
	if from < l.start || from > l.end {
		return nil, errors.New("offset out of range")
	}
	var parts [][]byte
	size := 0
	for i, b := range l.batches[l.index(from):] {
		if b.NextOffset() > end || i > 0 && size >= maxBytes {
			break
		}
		if i > 0 {
			b = b[:min(len(b), maxBytes-size)]
		}
		parts, size = append(parts, b), size+len(b)
	}
	l.reads, l.readBytes = l.reads+1, l.readBytes+int64(size)
	dst := buffer(size)
	for _, part := range parts {
		dst = append(dst, part...)
	}
	return dst, nil
}

func (l *memLog) Aborted(from, end int64) ([]Aborted, error) {
	return slices.DeleteFunc(slices.Clone(l.aborted), func(a Aborted) bool { return a.Last < from || a.First >= end }), nil
}

func (l *memLog) Append(batches []byte, records int64) (int64, error) {
	if len(batches) > l.MaxBatchBytes() {
		return 0, errors.New("the batches are larger than a segment")
	}
	base := l.end
	err := eachBatch(slices.Clone(batches), base, func(b record.Batch) error {
		_, err := l.appendBatch(b)
		return err
	})
	if err == nil && l.end != base+records {
		err = errors.New("the batches have another number of records")
	}
	return base, err
}

func (l *memLog) appendBatch(b record.Batch) (int64, error) {
	if l.appendErr != nil {
		return 0, l.appendErr
	}
	if len(b) > l.MaxBatchBytes() {
		return 0, errors.New("the batch is larger than a segment")
	}
	if l.activeBytes+int64(len(b)) > l.segmentBytes {
		l.sealed, l.activeBytes = append(l.sealed, Segment{End: l.end, Bytes: l.activeBytes}), 0
	}
	b.SetBaseOffset(l.end)
	l.batches, l.end = append(l.batches, b), b.NextOffset()
	l.activeBytes += int64(len(b))
	return b.BaseOffset(), nil
}

func (l *memLog) MaxBatchBytes() int { return int(l.segmentBytes) }
func (l *memLog) Sealed() []Segment  { return slices.Clone(l.sealed) }

// truncate keeps the batches below an offset, as a follower that becomes the leader may have.
func (l *memLog) truncate(offset int64) {
	keep := l.index(offset)
	if keep == len(l.batches) {
		return
	}
	l.batches, l.end = l.batches[:keep], l.batches[keep].BaseOffset()
	l.sealed = slices.DeleteFunc(l.sealed, func(s Segment) bool { return s.End > l.end })
	l.activeBytes = 0
	for _, b := range l.batches {
		if len(l.sealed) == 0 || b.BaseOffset() >= l.sealed[len(l.sealed)-1].End {
			l.activeBytes += int64(len(b))
		}
	}
}

func (l *memLog) moveStart(offset int64) {
	l.endAtTrim = l.end
	l.start, l.batches = offset, l.batches[l.index(offset):]
	l.sealed = slices.DeleteFunc(l.sealed, func(s Segment) bool { return s.End <= offset })
}

func (l *memLog) bytes() (n int) {
	for _, b := range l.batches {
		n += len(b)
	}
	return n
}
