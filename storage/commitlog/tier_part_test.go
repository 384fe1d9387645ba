package commitlog

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The stable part of a segment must have the files of a segment that was rolled there.
func TestStablePartIsLikeARolledSegment(t *testing.T) {
	const steps = 12 // each is a transaction with one record, and its marker
	began := time.Now().Add(-time.Hour).UnixMilli()
	write := func(steps int) *Log {
		o := tieredOptions(t, vfstest.NewMem())
		o.Config.LocalRetentionMS, o.Config.IndexIntervalBytes = time.Minute.Milliseconds(), 1
		l := mustOpen(t, o)
		for i := range steps {
			at := began + int64(i*7%5+i/3) // sometimes it falls
			b := record.NewBuilder()
			b.SetProducer(7, 0, int32(i)).SetTransactional(true)
			b.Append(at, nil, []byte("v"))
			batch, err := b.Build()
			must(t, err)
			appendTo(t, l, batch, int32(i/4))
			appendWith(t, l, record.EndTxnMarker(7, 0, 1, i%2 == 0, at), int32(i/4), record.Coordinator)
		}
		return l
	}
	long := write(steps)
	for n := 1; n < steps; n++ {
		cut, short := int64(2*n), write(n)
		must(t, short.Tier.RollIfOlder(0, time.Now()))
		short.AdvanceHighWatermark(cut)
		want := openSealed(t, short, 0)

		long.AdvanceHighWatermark(cut + 1) // the next transaction is open
		got, err := long.Tier.OpenStablePart(0, time.Now())
		if got == nil {
			t.Fatalf("no part below offset %d, error %v", cut, err)
		}
		t.Cleanup(got.Release)
		if got.Base != 0 || got.Next != cut || got.MaxTimestamp != want.MaxTimestamp {
			t.Errorf("the part is %d to %d with timestamp %d, want 0 to %d with %d", got.Base, got.Next, got.MaxTimestamp, cut, want.MaxTimestamp)
		}
		gotLog, _ := io.ReadAll(got.Log)
		wantLog, _ := io.ReadAll(want.Log)
		for name, pair := range map[string][2][]byte{
			"log": {gotLog, wantLog}, "offset index": {got.OffsetIndex, want.OffsetIndex}, "time index": {got.TimeIndex, want.TimeIndex},
			"transaction index": {got.TxnIndex, want.TxnIndex}, "leader epochs": {got.Epochs, want.Epochs},
		} {
			if !bytes.Equal(pair[0], pair[1]) {
				t.Errorf("below offset %d, the %s is\n%x, want\n%x", cut, name, pair[0], pair[1])
			}
		}
		compareSnapshots(t, "the part's", got.Snapshot, want.Snapshot)

		if f, err := long.Tier.OpenStablePart(cut, time.Now()); f != nil || err != nil {
			t.Errorf("a part that is uploaded is opened again, error %v", err)
		}
		if f, err := long.Tier.OpenStablePart(0, time.UnixMilli(began)); f != nil || err != nil {
			t.Errorf("a part within the local retention is opened, error %v", err)
		}
	}
}
