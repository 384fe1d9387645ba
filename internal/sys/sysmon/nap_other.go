//go:build !linux

package sysmon

import (
	"runtime"
	"time"
)

// napWhileBusy does nothing on this system, because the gain of naps was measured only on Linux.
func (c *napControl) napWhileBusy(time.Duration) {}

// Processors returns how many processors Go uses.
func Processors() int { return runtime.GOMAXPROCS(0) }
