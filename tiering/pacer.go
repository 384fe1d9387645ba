package tiering

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// uploadRule makes an upload pause for 700 µs after each step of at least 100 µs of work.
var uploadRule = pacing.Rule{StepTime: 100 * time.Microsecond, MinPause: 700 * time.Microsecond, MaxPause: 700 * time.Microsecond}

// uploadPause returns the function that the upload of a segment calls between its steps (see bucket.WithPause). The function
// sleeps while producers are active, so that the upload delays them less. endOffset returns the log end offset of the
// partition. uploaders is the semaphore that limits concurrent uploads.
//
// A segment stays on the disk until it is uploaded, so the pauses could let the disk fill up. The upload therefore does not
// pause while all slots of uploaders are in use, or once the partition has grown by a quarter of the segment's offsets.
func uploadPause(
	ctx context.Context, s *remote.Segment, endOffset func() int64, uploaders *budget.Slots, producers *pacing.Producers,
) func() {
	var pacer pacing.Pacer
	segmentOffsets := s.End + 1 - s.Start
	hurryAt := endOffset() + segmentOffsets/4
	resumedAt := time.Now().Add(-uploadRule.StepTime) // as if one step were done, so that the first call pauses
	return func() {
		if uploaders.Used() < uploaders.Size() && endOffset() < hurryAt {
			pacer.GiveWay(ctx, producers, &uploadRule, pacing.Work{Took: time.Since(resumedAt)})
			resumedAt = time.Now()
		}
	}
}
