//go:build !linux

package server

import "os"

// Only on Linux does the server find out what the page cache has.

// inPageCache reports whether a range of a file is in the page cache. Here it assumes so.
func inPageCache(*os.File, int64, int) bool { return true }

// backlogRate returns how many bytes per second one consumer's connection may read of a backlog. On this system, only
// records from tiered storage count as a backlog.
func backlogRate() int64 { return maxBacklogRate }
