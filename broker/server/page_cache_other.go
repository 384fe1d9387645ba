//go:build !linux

package server

import "os"

// inPageCache returns true, because this system cannot tell.
func inPageCache(*os.File, int64, int) bool { return true }

// backlogRate limits only the records from tiered storage here, in bytes a second.
func backlogRate() int64 { return maxBacklogRate }
