//go:build !linux

package yield

// toThreads does nothing on this system, because the benefit of a yield was measured only on Linux.
func toThreads() {}
