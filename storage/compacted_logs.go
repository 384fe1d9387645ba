package storage

import (
	"iter"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// compactedLogs remembers which logs have cleanup.policy=compact, because the cleaner asks every few
// seconds. Any goroutine may call its methods.
type compactedLogs struct {
	store *Store

	mu      sync.Mutex
	version int64           // the store's logsVersion when logs were listed
	logs    []*partitionLog // replaced, never changed in place
}

// all yields the logs that may need compaction, including future logs.
func (c *compactedLogs) all() iter.Seq[*commitlog.Log] {
	return func(yield func(*commitlog.Log) bool) {
		for _, logs := range [][]*partitionLog{c.current(), c.store.futureLogs(nil, nil)} {
			for _, h := range logs {
				if h.dir.online() && !yield(h.log) {
					return
				}
			}
		}
	}
}

func (c *compactedLogs) current() []*partitionLog {
	c.mu.Lock()
	defer c.mu.Unlock()
	if version := c.store.logsVersion.Load(); version != c.version {
		c.version, c.logs = version, nil
		for _, h := range c.store.snapshot(nil, nil) {
			if h.log.Config().Compact {
				c.logs = append(c.logs, h)
			}
		}
	}
	return c.logs
}
