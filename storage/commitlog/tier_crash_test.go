package commitlog

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// crashesDuring returns what a kill or a power loss leaves before each operation of do, and after the last one.
func crashesDuring(t *testing.T, mem *vfstest.Mem, faults *vfstest.Faults, do func()) (during, after []*vfstest.Mem) {
	rng, losses := rand.New(rand.NewPCG(1, 1)), 20/race.Every(t)
	crashes := func() []*vfstest.Mem {
		left := []*vfstest.Mem{mem.Kill()}
		for range losses {
			left = append(left, mem.Crash(rng))
		}
		return left
	}
	faults.Inject(func(vfstest.Call) error {
		during = append(during, crashes()...)
		return nil
	})
	do()
	faults.Inject(nil)
	return during, crashes()
}

func TestStartAtSurvivesCrashes(t *testing.T) {
	f := openSealed(t, newTiered(t, tieredOptions(t, vfstest.NewMem())), 10)
	wantStarted := func(l *Log) {
		t.Helper()
		wantRange(t, l, 0, 20, 20)
		wantEpochs(t, l, tieredEpochs[:2])
		if l.HighWatermark() != 20 || l.LastStableOffset() != 10 {
			t.Fatalf("high watermark %d, last stable offset %d; want 20 and 10", l.HighWatermark(), l.LastStableOffset())
		}
	}
	for _, hasSetting := range []bool{true, false} {
		mem := vfstest.NewMem()
		faults := vfstest.NewFaults(mem)
		o := tieredOptions(t, faults)
		o.Config.RemoteStorage, o.HasStartOffset = hasSetting, hasSetting
		l := mustOpen(t, o)
		appendTo(t, l, batchOf(t, 3, 1), 0)
		must(t, l.Flusher.Sync(3))
		during, after := crashesDuring(t, mem, faults, func() { must(t, l.StartAt(f.Next, 0, f.Epochs, f.Snapshot)) })
		wantStarted(l)
		for _, disk := range after {
			wantStarted(openOn(t, disk, o))
		}
		ends := map[int64]int{}
		for _, disk := range during {
			l := openOn(t, disk, o)
			if ends[l.EndOffset()]++; l.EndOffset() == 20 {
				wantStarted(l)
			} else if epoch, _ := l.Metadata.LatestEpoch(); l.LocalStartOffset() > 0 || epoch > 0 || l.Producers.Has(7) {
				t.Fatalf("a log that ends at %d has a part of the new state: %v", l.EndOffset(), dirNames(t, disk, o.Dir))
			}
		}
		if len(ends) != 3 || ends[0] == 0 || ends[3] == 0 || ends[20] == 0 {
			t.Errorf("end offsets and how often they were found: %v; want 0, 3 and 20", ends)
		}
	}
}

func TestLocalRetentionSurvivesCrashes(t *testing.T) {
	race.SkipSequential(t)
	for _, synced := range []bool{true, false} {
		mem := vfstest.NewMem()
		faults := vfstest.NewFaults(mem)
		o := tieredOptions(t, faults)
		l := newTiered(t, o)
		if synced {
			must(t, l.Flusher.Sync(math.MaxInt64))
		}
		during, after := crashesDuring(t, mem, faults, func() { dropBelow(t, l, 30) })
		o.RecoveryPoint, o.HasStartOffset = l.Flusher.RecoveryPoint(), false
		for _, disk := range append(during, after...) {
			l := openOn(t, disk, o)
			local, end := l.LocalStartOffset(), l.EndOffset()
			wantEpochs(t, l, tieredEpochs[:(end+9)/10])
			aborted, err := l.Reader.AbortedTransactions(local, end)
			must(t, err)
			if l.StartOffset() != 0 || synced && end != 40 || l.Producers.Has(7) != (end >= 20) || (len(aborted) == 1) != (local <= 20 && end > 20) {
				t.Fatalf("synced %v: offsets %d, %d, %d, producers %v, aborted %v", synced, l.StartOffset(), local, end, l.Producers.All(), aborted)
			}
		}
	}
}

// Kafka creates the segment before it has the epochs and the snapshot.
func TestUnfinishedStartIsUndone(t *testing.T) {
	for highWatermark, want := range map[int64]int64{5: 5, 20: 20} {
		o := tieredOptions(t, vfstest.NewMem())
		writeFiles(t, o.FS, o.Dir, map[string][]byte{fileName(20, logSuffix): nil, epochsFile: []byte("0\n0\n")})
		o.StartOffset, o.HighWatermark = 5, highWatermark
		wantRange(t, mustOpen(t, o), 5, want, want)
	}
}

func TestStartAtRefusesInvalidState(t *testing.T) {
	l := newTiered(t, tieredOptions(t, vfstest.NewMem()))
	f := openSealed(t, l, 10)
	for name, err := range map[string]error{
		"a start above the end": l.StartAt(20, 21, f.Epochs, f.Snapshot),
		"a negative start":      l.StartAt(20, -1, f.Epochs, f.Snapshot),
		"no epochs":             l.StartAt(20, 0, nil, f.Snapshot),
		"cut epochs":            l.StartAt(20, 0, f.Epochs[:8], f.Snapshot),
		"a cut snapshot":        l.StartAt(20, 0, f.Epochs, f.Snapshot[:20]),
		"a later snapshot":      l.StartAt(10, 0, f.Epochs, f.Snapshot),
	} {
		if err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	wantRange(t, l, 0, 0, 40)
	must(t, l.StartAt(20, 20, f.Epochs, f.Snapshot))
	wantRange(t, l, 20, 20, 20)
}
