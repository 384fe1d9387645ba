package heap

import (
	"time"
)

const (
	growDelay = time.Second
	growStep  = 1 << 20 // in bytes
)

// dampedSize is a size that falls at once, but rises only when a larger size has been needed for growDelay.
//
// While the needed size is at most largeHeapGoal, each further rise by growStep restarts the delay. So if some work raises the need
// steadily from 40 to 80 MiB, the size stays at 40 MiB until the growth has ended. Without this rule, the size would rise once for each
// growDelay, and the same work would take more memory on a slow host, where it lasts longer.
type dampedSize struct {
	size         int64     // 0 before the first call of follow
	delayBeganAt time.Time // when a larger size began to be needed, zero if none is
	neededThen   int64     // the size that was needed at delayBeganAt
}

// follow takes the size that is needed now, and returns the damped size.
func (d *dampedSize) follow(needed int64, now time.Time) int64 {
	switch {
	case d.size == 0, needed <= d.size: // the first size and a smaller one apply at once
		*d = dampedSize{size: needed}
	case d.delayBeganAt.IsZero(): // start the delay
		d.delayBeganAt, d.neededThen = now, needed
	case needed >= d.neededThen+growStep && needed <= largeHeapGoal: // the growth goes on, so start the delay again
		d.delayBeganAt, d.neededThen = now, needed
	case now.Sub(d.delayBeganAt) >= growDelay:
		*d = dampedSize{size: needed}
	}
	return d.size
}
