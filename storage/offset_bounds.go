package storage

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Bounds has the replicastatus.OffsetBounds of the logs that this process has had. The flushers raise them, about a second after
// an append. Any goroutine may call the methods.
type Bounds struct {
	// Raised gets a signal when a bound has risen.
	Raised chan struct{}

	mu     sync.Mutex
	bounds replicastatus.OffsetBounds
}

// Current returns a copy of the bounds.
func (b *Bounds) Current() replicastatus.OffsetBounds {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bounds
}

func (b *Bounds) raiseFor(pl *partitionLog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bounds.Raise(pl.tp.Topic, pl.log.EndOffset()) {
		async.Signal(b.Raised)
	}
}
