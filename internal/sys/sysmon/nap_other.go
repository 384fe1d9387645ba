//go:build !linux

package sysmon

import (
	"runtime"
	"time"
)

// napWhileBusy does nothing, because this was only measured on Linux.
func (m *monitor) napWhileBusy(time.Duration) {}

// Processors returns how many processors Go uses.
func Processors() int { return runtime.GOMAXPROCS(0) }
