//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines prefetches the cache lines that have the n bytes at p.
//
//go:noescape
func lines(p unsafe.Pointer, n uintptr)
