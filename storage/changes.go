package storage

import (
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
)

// changes collects what the logs of one directory report, so that its periodic work can skip idle ones. It
// implements commitlog.Observer. Any goroutine may call its methods.
type changes struct {
	// deletedFiles is set while some log may have files that wait for their removal.
	deletedFiles atomic.Bool
	// offsetsMoved is set if some log may have new entries for the checkpoint files.
	offsetsMoved atomic.Bool

	mu   sync.Mutex // no other lock is taken while it is held
	logs []protocol.TopicPartition
}

func (c *changes) FilesDeleted() { c.deletedFiles.Store(true) }

func (c *changes) OffsetsMoved() {
	if !c.offsetsMoved.Load() { // all appends come here, and a write would be slower
		c.offsetsMoved.Store(true)
	}
}

func (c *changes) LogChanged(tp protocol.TopicPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logs = append(c.logs, tp)
}

// takeLogs returns the partitions that were reported since the last call.
func (c *changes) takeLogs() (changed []protocol.TopicPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed, c.logs = c.logs, nil
	return changed
}
