package commitlog

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A leader that was replaced before it wrote anything has an epoch that other brokers may not
// know. As long as the log has this epoch, followers cannot compare their logs with it.
func TestTruncateDropsEpochWithoutRecords(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 3, 1000), 4)
	must(t, l.Metadata.AssignLeaderEpoch(7))
	must(t, l.TruncateTo(l.EndOffset()))
	if epoch, ok := l.Metadata.LatestEpoch(); !ok || epoch != 4 || l.EndOffset() != 3 {
		t.Errorf("latest epoch %d, the log ends at %d; want 4 and 3", epoch, l.EndOffset())
	}
	l = reopen(t, l, o)
	if epoch, _ := l.Metadata.LatestEpoch(); epoch != 4 {
		t.Errorf("latest epoch %d after reopening, want 4", epoch)
	}
}

func TestLostBelow(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 3, 1000), 0)
	must(t, l.Close(t.Context()))
	o.HighWatermark = 3
	if l = mustOpen(t, o); l.LostBelow() != 0 {
		t.Errorf("LostBelow returned %d for a complete log, want 0", l.LostBelow())
	}
	l.Abandon()
	o.HighWatermark = 5
	l = mustOpen(t, o)
	if l.LostBelow() != 5 || l.HighWatermark() != 3 {
		t.Errorf("LostBelow %d, high watermark %d; want 5 and 3", l.LostBelow(), l.HighWatermark())
	}
	l.ClearLost()
	if l.LostBelow() != 0 {
		t.Errorf("LostBelow returned %d after Complete, want 0", l.LostBelow())
	}
}
