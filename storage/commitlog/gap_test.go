package commitlog

import (
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Kafka's compaction leaves gaps between segments. Recovery keeps the segments after them, even
// if the topic is no longer compacted. It truncates the log at any other gap.
func TestRecoveryKeepsSegmentsBehindCompactedGaps(t *testing.T) {
	mem := vfstest.NewMem()
	o := compactedOptions(mem)
	l := newCompacted(t, o)
	sealed, end := l.Sealed(), l.EndOffset()
	gone, next := sealed[1].BaseOffset, sealed[2].BaseOffset
	deleting := *o.Config
	deleting.Compact, deleting.Delete = false, true
	o.Config = &deleting
	for cleaned, want := range map[int64]int64{-1: gone, next - 1: gone, next: end, end: end} {
		after := mem.Kill()
		for _, suffix := range []string{logSuffix, indexSuffix, timeSuffix} {
			must(t, after.Remove(filepath.Join(o.Dir, fileName(gone, suffix))))
		}
		o.FS, o.CleanedOffset = after, cleaned
		if got := mustOpen(t, o).EndOffset(); got != want {
			t.Errorf("compacted up to %d: the log ends at %d, want %d", cleaned, got, want)
		}
	}
}
