package commitlog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// checkInvariants checks what the comments beside the fields of a log's parts state. Nobody may use
// the log meanwhile.
func checkInvariants(l *Log) error {
	var errs []error
	ascending := func(names string, offsets ...int64) {
		for i := 1; i < len(offsets); i++ {
			if offsets[i-1] > offsets[i] {
				errs = append(errs, fmt.Errorf("want %s, but they are %v", names, offsets))
				return
			}
		}
	}
	end, active := l.EndOffset(), l.segments.active()
	f, p := &l.Flusher, &l.Producers

	if !l.Config().RemoteStorage {
		ascending("base ≤ start", l.BaseOffset(), l.StartOffset())
	}
	local := max(l.BaseOffset(), l.StartOffset())
	ascending("0 ≤ base ≤ local start = max(base, start) ≤ high watermark", 0, l.BaseOffset(), local, l.LocalStartOffset(), local, l.HighWatermark())
	ascending("−1 ≤ uploaded < end", -1, l.Tier.Uploaded(), end-1)
	ascending("0 ≤ start ≤ last stable ≤ high watermark ≤ end", 0, l.StartOffset(), l.LastStableOffset(), l.HighWatermark(), end)
	ascending("active base ≤ end", active.base, end)
	ascending("0 ≤ synced ≤ end", 0, f.SyncedOffset(), end)
	if f.commitSwitch.Load() == nil {
		ascending("0 ≤ recovery point ≤ synced", 0, f.RecoveryPoint(), f.SyncedOffset())
	}
	ascending("indexed ≤ end", f.indexesDurableBelow, end)
	ascending("checked ≤ size of the active segment", f.checkedPosition, active.size.Load())
	ascending("−1 ≤ cleaned ≤ end", notCleaned, l.Compactor.CleanedOffset(), end)
	ascending("the producers' high watermark ≤ end", p.greatestHighWatermark, end)
	if first := p.firstUnstable.Load(); first != noUnstableOffset {
		ascending("first unstable < end", first+1, end)
	} else if since, open := p.OpenSince(); open {
		errs = append(errs, fmt.Errorf("a transaction is open since %d, but no offset is unstable", since))
	}

	list := l.segments.list()
	for i, s := range list[:len(list)-1] {
		ascending("ascending base offsets", s.base+1, list[i+1].base)
		if !s.sealed {
			errs = append(errs, fmt.Errorf("the segment at %d is not the last one, and not sealed", s.base))
		}
	}
	last := epochStart{-1, 0}
	for _, e := range l.Metadata.epochs.entries {
		ascending("ascending epochs", int64(last.epoch)+1, int64(e.epoch))
		ascending("start of an epoch ≤ start of the next ≤ end", last.offset, e.offset, end)
		last = e
	}
	return errors.Join(errs...)
}

// A log that starts again has no open transaction. Otherwise the metrics would report a late one.
func TestEmptiedLogHasNoOpenTransaction(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	b := record.NewBuilder().SetProducer(1, 0, 0).SetTransactional(true)
	b.Append(1000, nil, []byte("v"))
	batch, err := b.Build()
	must(t, err)
	appendTo(t, l, batch, 0)
	if _, open := l.Producers.OpenSince(); !open {
		t.Fatal("no transaction is open")
	}
	must(t, l.TruncateFullyAndStartAt(10))
	if since, open := l.Producers.OpenSince(); open {
		t.Errorf("a transaction is open since %d", since)
	}
}
