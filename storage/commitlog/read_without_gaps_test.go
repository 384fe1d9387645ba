package commitlog

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestReadWithoutGaps(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	appendTwo := func(epoch int32) { appendAt(t, l, batchOf(t, 2, 1700000000000), epoch) }
	appendTwo(0) // 0
	appendTwo(1) // 2: an epoch without a gap
	must(t, l.AppendGap(100, 2))
	must(t, l.AppendGap(200, 3))
	appendTwo(3) // 200
	const end = 5_000_000_000
	must(t, l.AppendGap(end-1, 4))
	appendAt(t, l, record.Settlement(1700000000000), 4)

	for _, tt := range []struct {
		from, upTo int64
		want       []int64 // the base offsets of the batches
		atLastGap  bool
	}{
		{from: 0, upTo: end, want: []int64{0, 2}},
		{from: 0, upTo: 2, want: []int64{0}},
		{from: 3, upTo: end, want: []int64{2}},
		{from: 4, upTo: end, want: []int64{200}},
		{from: 150, upTo: end, want: []int64{200}},
		{from: 4, upTo: 200, atLastGap: true},
		{from: 202, upTo: end, atLastGap: true},
		{from: end - 1, upTo: end, atLastGap: true},
		{from: end, upTo: end},
	} {
		r, atLastGap, err := l.Reader.ReadWithoutGaps(tt.from, 1<<20, tt.upTo, true)
		must(t, err)
		data, err := r.AppendTo(nil)
		must(t, err)
		r.Release()
		var got []int64
		for ; len(data) > 0; data = data[record.Batch(data).Size():] {
			got = append(got, record.Batch(data).BaseOffset())
		}
		if !slices.Equal(got, tt.want) || atLastGap != tt.atLastGap {
			t.Errorf("from %d up to %d: batches at %v, at the last gap: %v; want %v, %v", tt.from, tt.upTo, got, atLastGap, tt.want, tt.atLastGap)
		}
	}
}
