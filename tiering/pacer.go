package tiering

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	// While there are producers, an upload sleeps for uploadPause after each uploadSlice of work.
	uploadSlice = 100 * time.Microsecond
	uploadPause = 700 * time.Microsecond
)

// pacer makes one upload give way to producers. It sleeps, because Go looks for new requests mainly when a processor
// has nothing to run. One goroutine at a time uses it.
//
// The pauses must not let the disk fill up. So there are none while all copiers are busy, or once the partition has
// grown by a quarter of the uploaded segment.
type pacer struct {
	producersActive func() bool
	copiers         *pool
	endOffset       func() int64
	hurryAt         int64 // an end offset
	resumedAt       time.Time
}

func newPacer(s *remote.Segment, endOffset func() int64, copiers *pool, producersActive func() bool) *pacer {
	return &pacer{producersActive: producersActive, copiers: copiers, endOffset: endOffset, hurryAt: endOffset() + (s.End+1-s.Start)/4}
}

// pause is for bucket.WithPause.
func (p *pacer) pause() {
	if time.Since(p.resumedAt) >= uploadSlice && p.copiers.idle() > 0 && p.endOffset() < p.hurryAt && p.producersActive() {
		yield.Pause(uploadPause)
		p.resumedAt = time.Now()
	}
}
