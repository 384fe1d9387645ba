package moves

import (
	"time"
)

// Speed estimates the rate of replication from measurements of the bytes that are left.
type Speed struct{ samples []sample }

type sample struct {
	at   time.Time
	left int64
}

// speedWindow is the time over which a Speed is measured. It is long, because throttled replication comes in bursts.
const speedWindow = time.Minute

// Add takes a measurement. It returns the bytes per second and the time left, or zeros if the moves have not advanced.
// stalled is true if they have not advanced for a whole speedWindow.
func (s *Speed) Add(at time.Time, left int64) (rate int64, timeLeft time.Duration, stalled bool) {
	s.samples = append(s.samples, sample{at, left})
	// Drop the oldest sample as long as the remaining ones still cover a whole speedWindow.
	for len(s.samples) > 1 && at.Sub(s.samples[1].at) >= speedWindow {
		s.samples = s.samples[1:]
	}
	span := at.Sub(s.samples[0].at)
	transferred := s.samples[0].left - left
	if span < time.Second || transferred <= 0 {
		stalled = span >= speedWindow
		return 0, 0, stalled
	}
	perSecond := float64(transferred) / span.Seconds()
	const longest = 1e9                                      // seconds; more would overflow
	secondsLeft := min(float64(left)/perSecond, longest) + 1 // add 1, because the conversion rounds down and 0 means no estimate
	return int64(perSecond), time.Duration(secondsLeft) * time.Second, false
}
