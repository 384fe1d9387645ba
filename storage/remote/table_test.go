package remote

import (
	"encoding/binary"
	"sync"
	"testing"
)

// recordBytes is the size of each record in these tests.
const recordBytes = 10

// segmentOf returns a segment whose id follows from its offsets. Its newest timestamp is its last offset.
func segmentOf(start, end int64, epochs ...Epoch) *Segment {
	s := &Segment{Partition: &Partition{}, Start: start, End: end, MaxTimestamp: end, Epochs: epochs, Size: int32(end-start+1) * recordBytes}
	binary.BigEndian.PutUint64(s.ID[:], uint64(start))
	binary.BigEndian.PutUint64(s.ID[8:], uint64(end))
	return s
}

// tableOf returns a table with finished uploads.
func tableOf(segments ...*Segment) *Table {
	table := NewTable(Partition{})
	for _, s := range segments {
		table.Apply(Added(s))
		advance(table, s, CopyFinished)
	}
	return table
}

func advance(table *Table, s *Segment, states ...State) {
	for _, state := range states {
		table.Apply(Updated(s, state, 1, 0))
	}
}

func TestEpochWithoutRecordsIsNotDeleted(t *testing.T) {
	s := segmentOf(0, 9, Epoch{1, 0}, Epoch{2, 0})
	table := tableOf(s)
	advance(table, s, DeleteStarted)
	if table.WasDeleted(Lineage{[]Epoch{{1, 0}}, 5}, 0) {
		t.Error("offset 0 of epoch 1 counts as deleted, but the segment did not have it")
	}
}

func TestSegmentSharesNothingBelowItsStart(t *testing.T) {
	s, l := segmentOf(10, 19, Epoch{1, 0}), Lineage{[]Epoch{{1, 0}, {2, 5}}, 30}
	if last, first := l.LastShared(s), tableOf(s).FirstPresent(l, 0); last != -1 || first != l.End {
		t.Errorf("a foreign segment shares offset %d, and has offset %d", last, first)
	}
}

func TestReadersKeepTheirSegments(t *testing.T) {
	table, l := tableOf(), Lineage{[]Epoch{{0, 0}}, 200}
	var readers sync.WaitGroup
	defer readers.Wait()
	for offset := range l.End {
		s := segmentOf(offset, offset, Epoch{0, offset})
		table.Apply(Added(s))
		advance(table, s, CopyFinished)
		listed := table.Segments()
		readers.Go(func() {
			if found, _ := table.Find(l, offset); found != nil && found != listed[0] {
				t.Errorf("offset %d is in %v", offset, found)
			}
		})
		advance(table, s, DeleteStarted, DeleteFinished)
		if listed[0].State != CopyFinished {
			t.Fatalf("%v has changed", listed[0])
		}
	}
}

// BenchmarkApply uploads a million segments, and deletes them from the oldest on.
func BenchmarkApply(b *testing.B) {
	segments := make([]*Segment, 1_000_000)
	for i := range segments {
		start := int64(i) * 100
		segments[i] = segmentOf(start, start+99, Epoch{int32(i / 1000), start})
	}
	b.ReportAllocs()
	for b.Loop() {
		table := tableOf(segments...)
		for _, s := range segments {
			advance(table, s, DeleteStarted, DeleteFinished)
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(4*len(segments)*b.N), "ns/record")
}
