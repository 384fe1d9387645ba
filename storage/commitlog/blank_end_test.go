package commitlog

import (
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func appendAt(t *testing.T, l *Log, b record.Batch, epoch int32) {
	t.Helper()
	b.SetBaseOffset(l.EndOffset())
	b.SetLeaderEpoch(epoch)
	_, err := l.AppendAsFollower(b, epoch)
	must(t, err)
}

func TestTrimBlanks(t *testing.T) {
	const ts, huge = 1700000000000, 5_000_000_000
	options := testOptions(vfstest.NewMem())
	l := mustOpen(t, options)
	want := func(when string, end, trimmed int64) {
		t.Helper()
		if got := l.TrimBlanks(end); got != trimmed {
			t.Errorf("%s: %d becomes %d, want %d", when, end, got, trimmed)
		}
	}
	must(t, l.AppendGap(100, 1))
	want("only a gap", 100, 0)
	appendAt(t, l, batchOf(t, 2, ts), 1)
	want("a record after the gap", 102, 102)
	want("that record is not committed", 100, 0)
	appendAt(t, l, record.Settlement(ts), 1)
	want("a settlement after the record", 103, 102)
	gaps, err := l.Gaps(0)
	must(t, err)
	if want := (record.Gaps{{From: 0, To: 100}, {From: 102, To: 103}}); !slices.Equal(gaps, want) {
		t.Errorf("the gaps are %v, want %v", gaps, want)
	}

	must(t, l.AppendGap(huge, 2))
	want("a gap of several segments", huge, 102)
	must(t, l.Close(t.Context()))
	for _, options.Clean = range []bool{true, false} {
		l = mustOpen(t, options)
		want("after a start", huge, 102)
		must(t, l.Close(t.Context()))
	}

	l = mustOpen(t, options)
	want("before a truncation", 103, 102)
	must(t, l.TruncateTo(102))
	appendAt(t, l, batchOf(t, 1, ts), 3)
	want("a record in place of the settlement", 103, 103)

	must(t, l.AppendGap(200, 4))
	l.AdvanceHighWatermark(200)
	must(t, l.Retention.AdvanceStartOffset(150))
	want("the log starts in the gap", 200, 150)
}

func TestTraffic(t *testing.T) {
	begin := time.UnixMilli(1700000000000)
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	for minute := range 11 { // ten records a minute, and a gap before the last ones
		epoch := int32(minute / 10)
		if minute == 10 {
			must(t, l.AppendGap(1_000_000, epoch))
		}
		appendAt(t, l, batchOf(t, 10, begin.Add(time.Duration(minute)*time.Minute).UnixMilli()), epoch)
	}
	newest, _, err := l.NewestTime()
	must(t, err)
	for _, c := range []struct {
		name     string
		period   time.Duration
		from, to float64
	}{
		{"the gap does not count", 90 * time.Second, 20, 20},
		{"a period within the log", 330 * time.Second, 60, 60},
		{"ten times the age of the log", 100 * time.Minute, 1090, 1100},
	} {
		got, err := l.Traffic(newest, c.period)
		must(t, err)
		if got < c.from || got > c.to {
			t.Errorf("%s: %v offsets, want %v to %v", c.name, got, c.from, c.to)
		}
	}
}
