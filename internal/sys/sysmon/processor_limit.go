package sysmon

import (
	"runtime"
	"sync/atomic"
)

// processorLimit is the highest GOMAXPROCS, without the processor that is added for naps. It is 0 if there is no limit.
var processorLimit atomic.Int64

// LimitProcessors lowers GOMAXPROCS to n if it is higher. The limit stays when the container gets more processors later.
// Call it before Enable.
func LimitProcessors(n int) {
	processorLimit.Store(int64(n))
	applyProcessorLimit()
}

func applyProcessorLimit() {
	limit := int(processorLimit.Load())
	if limit > 0 && runtime.GOMAXPROCS(0) > limit {
		runtime.GOMAXPROCS(limit)
	}
}
