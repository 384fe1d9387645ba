//go:build !linux

package yield

// toThreads does nothing, because this was only measured on Linux.
func toThreads() {}
