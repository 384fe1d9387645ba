package growstack

import (
	"sync"
	"testing"
)

// deep needs about as much stack as an append.
//
//go:noinline
func deep(n int) int {
	var frame [200]byte
	frame[n%len(frame)] = 1
	if n == 0 {
		return int(frame[0])
	}
	return deep(n-1) + int(frame[n%len(frame)])
}

func BenchmarkNewGoroutine(b *testing.B) {
	for _, c := range []struct {
		name string
		run  func()
	}{
		{"usual", func() { deep(20) }},
		{"grown", func() { ForAppend(); deep(20) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				var done sync.WaitGroup
				done.Go(c.run)
				done.Wait()
			}
		})
	}
}
