// Package commitlogtest has helpers for tests that use logs. It is not a promised API.
package commitlogtest

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// CheckOffsets returns an error if the offsets of a log are out of order. Nobody may change the log
// meanwhile.
func CheckOffsets(l *commitlog.Log) error {
	end := l.EndOffset()
	// Each chain lists offsets that must be in ascending order. base is the first offset of the oldest segment, and local start the
	// first one that can be read from the disk. The records below synced are durable, and those below cleaned are compacted.
	chains := []struct {
		names   string
		offsets []int64
	}{
		{"0 ≤ start ≤ last stable ≤ high watermark ≤ end", []int64{0, l.StartOffset(), l.LastStableOffset(), l.HighWatermark(), end}},
		{
			"0 ≤ base ≤ local start ≤ max(base, start) ≤ high watermark",
			[]int64{0, l.BaseOffset(), l.LocalStartOffset(), max(l.BaseOffset(), l.StartOffset()), l.HighWatermark()},
		},
		{"−1 ≤ uploaded ≤ end − 1", []int64{-1, l.Tier.Uploaded(), end - 1}},
		{"0 ≤ synced ≤ end", []int64{0, l.Flusher.SyncedOffset(), end}},
		// The recovery point is not compared with synced: it may be higher in a log that has just replaced another one.
		{"0 ≤ recovery point ≤ end", []int64{0, l.Flusher.RecoveryPoint(), end}},
		{"−1 ≤ cleaned ≤ end", []int64{-1, l.Compactor.CleanedOffset(), end}},
	}
	for _, chain := range chains {
		if !slices.IsSorted(chain.offsets) {
			return fmt.Errorf("offsets of %s: want %s, but they are %v", l.Partition(), chain.names, chain.offsets)
		}
	}
	return nil
}
