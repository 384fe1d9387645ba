//go:build !linux

package yield

import "time"

// awaitKernelTimer returns false, because only Linux has timerfd.
func awaitKernelTimer(time.Duration) bool { return false }
