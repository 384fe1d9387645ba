package commitlog

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestCommonEnd(t *testing.T) {
	log := func(start, end int64, epochs ...epochStart) history { return history{start, end, epochs} }
	for _, c := range []struct {
		name string
		a, b history
		want int64
	}{
		{"a part", log(0, 100, epochStart{0, 0}), log(0, 40, epochStart{0, 0}), 40},
		{"truncated and written again", log(0, 100, epochStart{0, 0}, epochStart{2, 50}), log(0, 80, epochStart{0, 0}), 50},
		{"another leader", log(0, 100, epochStart{0, 0}, epochStart{2, 50}), log(0, 80, epochStart{0, 0}, epochStart{1, 60}), 50},
		{"epochs without records", log(0, 100, epochStart{0, 0}, epochStart{1, 100}), log(0, 100, epochStart{0, 0}), 100},
		{"deleted beginning", log(30, 100, epochStart{1, 30}), log(0, 100, epochStart{0, 0}, epochStart{1, 20}), 100},
		{"nothing in common", log(50, 100, epochStart{1, 50}), log(0, 40, epochStart{0, 0}), 40},
		{"old formats", log(0, 100), log(0, 80), 70}, // the high watermark
		{"different epochs after unknown ones", log(0, 100, epochStart{3, 50}), log(0, 80, epochStart{2, 50}), 50},
		{"written again below a forgotten start", log(40, 70, epochStart{8, 61}), log(40, 80, epochStart{6, 65}), 61},
		{"old formats first", log(0, 100, epochStart{3, 75}), log(0, 80, epochStart{2, 75}), 70},
	} {
		if got := commonEnd(c.a, c.b, 70); got != c.want {
			t.Errorf("%s: the logs are the same up to %d, want %d", c.name, got, c.want)
		}
	}
}

func noCommit() error { return nil }

// Requests that began before a future log replaced the log use the future log where it matters: a verified
// transaction can be appended. What was read from the old log can still be read.
func TestFutureLogReplacesLog(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.VerifyTransactions = func() bool { return true }
	from := mustOpen(t, o)
	must(t, from.Metadata.AssignLeaderEpoch(3))
	for i := range 200 {
		appendTo(t, from, batchOf(t, 3, int64(1000+i)), 3)
	}
	from.AdvanceHighWatermark(math.MaxInt64)
	must(t, from.Retention.AdvanceStartOffset(7))
	o.Dir = "/logs/t-0.x-future"
	to := mustOpen(t, o)
	c, err := from.BeginTransfer(to)
	must(t, err)
	if err := c.Finish(noCommit); !errors.Is(err, ErrTransferIncomplete) {
		t.Fatalf("an empty future log replaced the log: %v", err)
	}
	v := from.Producers.BeginVerification(9, 0, 0, time.Now())
	if v == nil {
		t.Fatal("the transaction needs no verification")
	}
	must(t, from.Metadata.AssignLeaderEpoch(4)) // has no records
	for done := false; !done; {
		_, done, err = c.Next(5000)
		must(t, err)
	}
	must(t, c.Finish(noCommit))
	equalLines(t, readAll(t, to, 7, to.EndOffset()), readAll(t, from, 7, from.EndOffset()))
	if epoch, _ := to.Metadata.LatestEpoch(); epoch != 4 || to.StartOffset() != 7 || to.HighWatermark() != 600 || to.SegmentCount() != from.SegmentCount() {
		t.Errorf("the future log has epoch %d, start %d, high watermark %d and %d segments; want 4, 7, 600 and %d", epoch, to.StartOffset(), to.HighWatermark(), to.SegmentCount(), from.SegmentCount())
	}
	from.Producers.EndVerification(9, v, true)
	b := record.NewBuilder().SetProducer(9, 0, 0).SetTransactional(true)
	b.Append(5000, nil, nil)
	batch, err := b.Build()
	must(t, err)
	appendTo(t, to, batch, 4)
	if !to.Producers.HasOpenTransaction(9) {
		t.Error("the future log does not know the transaction")
	}
}

// A log knows a producer for longer than it has its records.
func TestTransferWithoutRecordsKeepsProducers(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	from := mustOpen(t, o)
	b := record.NewBuilder().SetProducer(9, 0, 0)
	b.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := b.Build()
	must(t, err)
	appendTo(t, from, batch, 0)
	from.AdvanceHighWatermark(math.MaxInt64)
	must(t, from.Retention.AdvanceStartOffset(1))
	o.Dir = "/logs/t-0.x-future"
	to := mustOpen(t, o)
	c, err := from.BeginTransfer(to)
	must(t, err)
	for done := false; !done; {
		_, done, err = c.Next(5000)
		must(t, err)
	}
	must(t, c.Finish(noCommit))
	must(t, to.Close(t.Context()))
	o.Clean, o.RecoveryPoint, o.StartOffset, o.HighWatermark = true, 1, 1, 1
	if !mustOpen(t, o).Producers.Has(9) {
		t.Error("the future log has forgotten the producer in a clean stop")
	}
}

func TestTransferPausesCompaction(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	c, err := l.Compactor.Begin()
	must(t, err)
	l.Compactor.Pause()
	if err := c.Done(0); !errors.Is(err, ErrCompactionObsolete) {
		t.Errorf("a compaction of a paused log ended with %v", err)
	}
	l.Compactor.Resume()
	must(t, c.Done(0))
}

// The two directories store their start offsets at different times. After a crash, the source may start earlier
// than its future log.
func TestTransferTakesStartOffsetBack(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	from := mustOpen(t, o)
	for i := range 10 {
		appendTo(t, from, batchOf(t, 3, int64(1000+i)), 3)
	}
	from.AdvanceHighWatermark(math.MaxInt64)
	o.Dir = "/logs/t-0.x-future"
	to := mustOpen(t, o)
	transferAll := func() *Transfer {
		c, err := from.BeginTransfer(to)
		must(t, err)
		for done := false; !done; {
			_, done, err = c.Next(5000)
			must(t, err)
		}
		return c
	}
	transferAll().End()
	must(t, to.Retention.AdvanceStartOffset(4))
	must(t, transferAll().Finish(noCommit))
	if to.StartOffset() != 0 {
		t.Fatalf("the future log starts at %d, want 0 like the log that it replaces", to.StartOffset())
	}
	equalLines(t, readAll(t, to, 0, to.EndOffset()), readAll(t, from, 0, from.EndOffset()))
}

// The source is truncated while the transfer is stopped. Its next epoch begins after a gap, so both logs have the
// same epochs for the records that only the future log has.
func TestFutureLogLosesWhatFellIntoAGap(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	from := mustOpen(t, o)
	for i := range int64(200) {
		appendTo(t, from, batchOf(t, 1, 1000+i), 1)
	}
	o.Dir = "/logs/t-0.x-future"
	to := mustOpen(t, o)
	transferAll := func() {
		c, err := from.BeginTransfer(to)
		must(t, err)
		defer c.End()
		for done := false; !done; {
			_, done, err = c.Next(5000)
			must(t, err)
		}
	}
	transferAll()

	must(t, from.TruncateTo(100))
	b := record.NewBuilder().SetBaseOffset(190).SetLeaderEpoch(2)
	b.Append(2000, nil, []byte("after the gap"))
	batch, err := b.Build()
	must(t, err)
	_, err = from.AppendAsFollower(batch, 2)
	must(t, err)
	transferAll()
	equalLines(t, readAll(t, to, 0, 191), readAll(t, from, 0, 191))
}
