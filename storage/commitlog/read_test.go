package commitlog

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// With large batches the byte limit does not cut off the last one.
func TestReadOfLargeBatches(t *testing.T) {
	small, large := len(batchOfSize(t, 1<<10)), len(batchOfSize(t, 40<<10))
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 1 << 30
	l := mustOpen(t, o)
	sizes := []int{40 << 10, 40 << 10, 40 << 10, 1 << 10, 1 << 10, 40 << 10, 40 << 10, 1 << 10}
	for _, size := range sizes {
		appendTo(t, l, batchOfSize(t, size), 0)
	}
	for _, c := range []struct {
		from       int64
		limit, len int
		why        string
	}{
		{0, large, large, "one is whole"},
		{0, large - 1, large, "the first one is whole in any case"},
		{0, large + 100, large, "the second one would be cut"},
		{0, 3*large - 1, 2 * large, "the third one would be cut"},
		{0, 3 * large, 3 * large, "three are whole"},
		{0, 3*large + 100, 3 * large, "a small one would be cut"},
		{2, 2*large + 2*small - 1, large + 2*small, "what comes before the one that would be cut"},
		{3, large, large, "no look is taken where the first one is small"},
		{5, 1 << 20, 2*large + small, "all is less than the limit"},
	} {
		r, err := l.Reader.Read(c.from, int32(c.limit), l.EndOffset(), true)
		must(t, err)
		if r.Len != c.len {
			t.Errorf("from %d, at most %d bytes: %d, want %d: %s", c.from, c.limit, r.Len, c.len, c.why)
		}
		r.Release()
	}
}

// A read that continues where the last one ended needs no second look-up in the index and the
// log.
func TestReadContinuesAtRangeEnd(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	o := testOptions(faults)
	o.Config.SegmentBytes = 1 << 30
	l := mustOpen(t, o)
	large := len(batchOfSize(t, 40<<10))
	for range 2 * tailLength { // the tail remembers the last ones
		appendTo(t, l, batchOfSize(t, 40<<10), 0)
	}
	looks := func(from int64) int64 {
		before := faults.Calls()
		r, err := l.Reader.Read(from, int32(2*large+100), l.EndOffset(), true)
		must(t, err)
		defer r.Release()
		if r.BaseOffset != from || r.Len != 2*large {
			t.Fatalf("read from %d: %d bytes from offset %d, want two batches of %d", from, r.Len, r.BaseOffset, large)
		}
		return faults.Calls() - before
	}
	first := looks(0)
	for from := int64(2); from < 20; from += 2 {
		if n := looks(from); 2*n > first+1 {
			t.Errorf("read from %d: %d file operations, want at most half of the first read's %d", from, n, first)
		}
	}
}

// A remembered location is removed together with its batch.
func TestRangeEndIsForgottenOnTruncation(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 1 << 30
	l := mustOpen(t, o)
	for range 3 {
		appendTo(t, l, batchOfSize(t, 40<<10), 0)
	}
	r, err := l.Reader.Read(0, 45<<10, l.EndOffset(), true)
	must(t, err)
	r.Release()
	if _, known := l.segments.active().rangeEnds.find(1); !known {
		t.Fatal("the end of the last range is not remembered")
	}
	must(t, l.TruncateTo(1))
	for range 2 * tailLength {
		appendTo(t, l, batchOfSize(t, 1<<10), 0)
	}
	small := len(batchOfSize(t, 1<<10))
	r, err = l.Reader.Read(1, int32(3*small), l.EndOffset(), false)
	must(t, err)
	if r.BaseOffset != 1 || r.Len != 3*small {
		t.Errorf("%d bytes from %d on, want %d from 1 on", r.Len, r.BaseOffset, 3*small)
	}
	r.Release()
}

// A reader that was running during a truncation does not add an outdated location.
func TestLateRangeEndIsIgnored(t *testing.T) {
	var c rangeEnds
	cycle := c.currentGeneration()
	c.clear()
	c.add(cycle, batchLocation{base: 1, next: 2, position: 100, size: 50})
	if p, known := c.find(1); known {
		t.Errorf("the truncated range end %+v is still remembered", p)
	}
	c.add(c.currentGeneration(), batchLocation{base: 1, next: 2, position: 100, size: 60})
	if p, _ := c.find(1); p.size != 60 {
		t.Errorf("the remembered range end is %+v, want the new one with 60 bytes", p)
	}
	for i := range int64(rangeEndsLength) {
		c.add(c.currentGeneration(), batchLocation{base: 10 + 10*i, next: 12 + 10*i})
	}
	for offset, want := range map[int64]bool{1: false, 9: false, 10: true, 11: true, 12: false, 10 * rangeEndsLength: true} {
		if _, known := c.find(offset); known != want {
			t.Errorf("offset %d: remembered %v, want %v", offset, known, want)
		}
	}
}
