//go:build !linux

package yield

import "time"

// awaitKernelTimer returns false at once, because only Linux has a precise timer (timerfd). The caller then uses time.Sleep.
func awaitKernelTimer(time.Duration) bool { return false }
