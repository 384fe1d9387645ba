package commitlog

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// emptied returns a batch of n records after compaction has removed all of them.
func emptied(t testing.TB, n int) record.Batch {
	return record.AppendFiller(nil, batchOf(t, n, 1700000000000))
}

// appendFollowing appends batches with the next offsets, like a follower.
func appendFollowing(t testing.TB, l *Log, batches ...record.Batch) {
	t.Helper()
	for _, b := range batches {
		b.SetBaseOffset(l.EndOffset())
		b.SetLeaderEpoch(0)
		if _, err := l.AppendAsFollower(b, 0); err != nil {
			t.Fatal(err)
		}
	}
}

// A consumer never gets a range that begins with an emptied batch while records follow in this
// or a later segment. Followers get every batch.
func TestReadRecordsLeavesOutEmptyBatches(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	full := func() record.Batch { return batchOf(t, 2, 1700000000000) }
	appendFollowing(t, l, full(), emptied(t, 2), emptied(t, 3), full(), emptied(t, 1)) // 0, 2, 4, 7, 9
	for range 2 {
		l.mu.Lock()
		must(t, l.appender.roll(l.offsets.end.Load()))
		l.mu.Unlock()
		appendFollowing(t, l, emptied(t, 5)) // 10, 15
	}
	l.mu.Lock()
	must(t, l.appender.roll(l.offsets.end.Load()))
	l.mu.Unlock()
	appendFollowing(t, l, full(), emptied(t, 1)) // 20, 22
	size := int32(len(full()))
	for _, tt := range []struct {
		from, upTo int64
		maxBytes   int32
		minOne     bool
		follower   int64
		consumer   int64 // −1: nothing
	}{
		{0, 23, 1 << 20, true, 0, 0},
		{2, 23, 1 << 20, true, 2, 7},
		{3, 23, 1 << 20, true, 2, 7},
		{8, 23, 1 << 20, true, 7, 7},
		{9, 23, 1 << 20, true, 9, 20},
		{12, 23, 1 << 20, true, 10, 20},
		{12, 23, size, false, 10, 20},
		{12, 23, size - 1, true, 10, 20},
		{12, 23, size - 1, false, 10, -1}, // it does not fit, and will with the next request
		{12, 22, 1 << 20, true, 10, 20},
		{12, 21, 1 << 20, true, 10, 10}, // no records follow that may be read
		{12, 20, 1 << 20, true, 10, 10},
		{22, 23, 1 << 20, true, 22, 22},
	} {
		for reader, want := range map[string]int64{"follower": tt.follower, "consumer": tt.consumer} {
			read := l.Reader.Read
			if reader == "consumer" {
				read = l.Reader.ReadRecords
			}
			r, err := read(tt.from, tt.maxBytes, tt.upTo, tt.minOne)
			must(t, err)
			got := r.BaseOffset
			if r.Len == 0 {
				got = -1
			}
			if got != want {
				t.Errorf("%s from %d to %d, at most %d bytes: begins at %d, want %d", reader, tt.from, tt.upTo, tt.maxBytes, got, want)
			}
			r.Release()
		}
	}
}
