package commitlog

import (
	"fmt"
	"io"
	"math"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// withEmptySegments returns a log whose first segments are empty, as Kafka's cleaner leaves them. The last base offset
// is that of the active segment, which gets 20 batches.
func withEmptySegments(t *testing.T, bases ...int64) *Log {
	o := tieredOptions(t, vfstest.NewMem())
	o.Config.IndexIntervalBytes = 1
	for _, base := range bases {
		must(t, vfs.WriteFile(o.FS, fmt.Sprintf("%s/%020d.log", o.Dir, base), nil, true))
	}
	o.Clean, o.RecoveryPoint = true, bases[len(bases)-1]
	l := mustOpen(t, o)
	for i := range int64(20) {
		appendTo(t, l, batchOf(t, 1, time.Now().UnixMilli()+i), 3)
	}
	l.AdvanceHighWatermark(l.EndOffset())
	return l
}

func TestEmptySegmentsAreUploadedWithTheNext(t *testing.T) {
	l := withEmptySegments(t, 0, 10, 20)
	if b := l.Tier.Backlog(); b.Segments != 0 || b.Base != 0 {
		t.Errorf("the backlog is %+v, want no segment from offset 0 on", b)
	}
	dropBelow(t, l, 0) // rolls the active segment
	f := openSealed(t, l, 0)
	content, err := io.ReadAll(f.Log)
	must(t, err)
	if f.Base != 0 || len(f.OffsetIndex) == 0 || len(f.TimeIndex) == 0 || checkSegment(t, 0, content, f.OffsetIndex, f.TimeIndex) != 40 {
		t.Errorf("the upload has the offsets %d to %d, and indexes of %d and %d bytes", f.Base, f.Next-1, len(f.OffsetIndex), len(f.TimeIndex))
	}
	dropBelow(t, l, f.Next)
	wantRange(t, l, 0, 40, 40)
}

func TestIndexesEndWhereOffsetsOverflow(t *testing.T) {
	l := withEmptySegments(t, 0, math.MaxInt32-10)
	must(t, l.Tier.RollIfOlder(0, time.Now()))
	if f := openSealed(t, l, 0); f.Base != 0 || len(f.OffsetIndex) != 10*offsetEntrySize || len(f.TimeIndex) != 10*timeEntrySize {
		t.Errorf("the upload begins at %d, and has indexes of %d and %d bytes; want 0, and ten entries each", f.Base, len(f.OffsetIndex), len(f.TimeIndex))
	}
}

func TestCompleteEpochs(t *testing.T) {
	for name, c := range map[string]struct {
		checkpoint string
		start      int64
		want       []remote.Epoch
	}{
		"from the batches":      {"0\n1\n3 30\n", 0, tieredEpochs},
		"from within a batch":   {"0\n1\n3 30\n", 15, []remote.Epoch{{Epoch: 1, Start: 15}, {Epoch: 2, Start: 20}, {Epoch: 3, Start: 30}}},
		"within the same epoch": {"0\n1\n3 35\n", 30, []remote.Epoch{{Epoch: 3, Start: 30}}},
		"epochs that fall":      {"0\n1\n1 30\n", 0, []remote.Epoch{{Epoch: 1, Start: 30}}},
	} {
		t.Run(name, func(t *testing.T) {
			o := tieredOptions(t, vfstest.NewMem())
			must(t, newTiered(t, o).Close(t.Context()))
			must(t, vfs.WriteFile(o.FS, o.Dir+"/"+epochsFile, []byte(c.checkpoint), true))
			o.Clean, o.RecoveryPoint, o.StartOffset = true, 40, c.start
			l := mustOpen(t, o)
			must(t, l.Tier.CompleteEpochs())
			wantEpochs(t, l, c.want)
		})
	}
}

// A consumer or a follower that asks for the end of an earlier epoch must not see a truncation.
func TestCompleteEpochsKeepsTheirEnds(t *testing.T) {
	l := withEmptySegments(t, 0, 20)
	must(t, l.Tier.CompleteEpochs())
	wantEpochs(t, l, []remote.Epoch{{Epoch: 0, Start: 0}, {Epoch: 3, Start: 20}})
	for epoch := range int32(3) {
		if _, end := l.Metadata.EndOffsetForEpoch(epoch); end != 20 {
			t.Errorf("epoch %d ends at %d, want 20", epoch, end)
		}
	}
}
