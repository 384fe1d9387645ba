// Package heap tunes the garbage collector of a process whose main task is a broker.
//
// After each collection, a sizer (sizer.go) computes new values for GOGC and the memory limit from the live heap, and a tuner
// (tuner.go) applies them.
package heap

import (
	"log/slog"
	"os"
	"runtime"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
)

// heapShare is the part of the available memory that the heap may use. The rest is for the page cache, without which a broker is slow.
const heapShare = 0.75

// Limit keeps the heap at somewhat more than the live heap, and within the available memory of the container or host.
// If GOMEMLIMIT or GOGC has a value in the environment, the Go runtime applies these instead.
//
// Limit returns the maximum size of the heap (math.MaxInt64 if there is no limit), and a function to call when the broker is
// ready. Until that call, the memory limit is maxBytes, and only GOGC follows the live heap.
func Limit(logger *slog.Logger, memory memlimit.Provider) (maxBytes int64, started func()) {
	unsetIfEmpty("GOMEMLIMIT", "AUTOMEMLIMIT")
	maxBytes, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(memory))
	if err != nil {
		logger.Warn("the heap has no limit, because the available memory is unknown; set GOMEMLIMIT", "err", err)
	} else {
		logger.Debug("heap limit", "bytes", maxBytes)
	}
	warnIfTooSmall(logger, maxBytes)
	warnIfAboveMemory(logger, maxBytes, memory)
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return maxBytes, func() {}
	}
	garbage := sizing.Of(maxBytes, sysmon.Processors()).GarbageBytes()
	t := &tuner{sizer: sizer{max: maxBytes, minGarbage: garbage, starting: true}, apply: applyToRuntime}
	adapt := func() { t.adapt(memoryUse()) }
	adapt()
	afterCollection(adapt)
	return maxBytes, func() {
		t.started()
		adapt()
	}
}

// unsetIfEmpty removes empty variables from the environment. Templates of containers and services often leave such variables. Go's
// runtime ignores them, but package memlimit would leave the heap without a limit.
func unsetIfEmpty(names ...string) {
	for _, name := range names {
		if os.Getenv(name) == "" {
			os.Unsetenv(name)
		}
	}
}

// warnIfTooSmall only warns, because an almost idle broker needs less than the smallest heap.
func warnIfTooSmall(logger *slog.Logger, maxBytes int64) {
	if maxBytes >= sizing.SmallestHeapBytes {
		return
	}
	logger.Warn("the broker has less memory than it needs, so the system may kill it under load; "+
		"give it at least 128 MiB, and set no GOMEMLIMIT below 96 MiB", "heap limit", sizing.Bytes.Format(maxBytes))
}

// warnIfAboveMemory warns if the environment has raised or removed the limit, so that the budgets are sized for a heap that cannot
// exist. The budgets are the broker's memory limits for requests, caches and the like.
func warnIfAboveMemory(logger *slog.Logger, maxBytes int64, memory memlimit.Provider) {
	heapBytes := sizing.Of(maxBytes, sysmon.Processors()).HeapBytes
	available, err := memory()
	if err != nil || uint64(heapBytes) <= available {
		return
	}
	logger.Warn("the budgets follow a heap that is larger than the memory, so the system may kill the broker under load; remove GOMEMLIMIT",
		"heap", sizing.Bytes.Format(heapBytes), "memory", sizing.Bytes.Format(int64(available)))
}

// memory is the memory usage of the process in bytes.
type memory struct {
	live int64 // live heap after the last collection
	// overhead is the memory of the runtime outside of heap objects and free heap memory: mainly
	// stacks, and gaps between live objects.
	overhead int64
	stacks   int64 // a part of overhead
}

func memoryUse() memory {
	samples := [...]metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/total:bytes"},
		// The overhead is the total without the following classes.
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples[:])
	use := memory{
		live:     int64(samples[0].Value.Uint64()),
		stacks:   int64(samples[1].Value.Uint64()),
		overhead: int64(samples[2].Value.Uint64()),
	}
	for _, s := range samples[3:] {
		use.overhead -= int64(s.Value.Uint64())
	}
	use.overhead = max(use.overhead, 0)
	return use
}

// afterCollection calls f after each garbage collection.
//
// It must not use runtime.AddCleanup. Go 1.26 queues cleanups for each processor, and does not run them once a lower GOMAXPROCS
// has removed that processor. Package sysmon lowers it often.
func afterCollection(f func()) {
	// The next collection finds the sentinel unreachable, and runs its finalizer. The sentinel is too large to be allocated
	// together with other objects, which could keep it alive.
	type sentinel struct{ _ [64]byte }
	runtime.SetFinalizer(new(sentinel), func(*sentinel) {
		afterCollection(f) // first, so that a collection during f also leads to a call
		f()
	})
}
