package storage

import (
	"iter"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// compactedLogs remembers which logs have cleanup.policy=compact, because the cleaner asks every few
// seconds. Any goroutine may call its methods.
type compactedLogs struct {
	table *logTable

	mu      sync.Mutex
	version int64           // the table's version when logs were listed
	logs    []*partitionLog // replaced, never changed in place
}

// all yields the logs that may need compaction, including future logs.
func (c *compactedLogs) all() iter.Seq[*commitlog.Log] { return c.table.withFutures(c.current()) }

func (c *compactedLogs) current() []*partitionLog {
	c.mu.Lock()
	defer c.mu.Unlock()
	if version := c.table.version.Load(); version != c.version {
		c.version, c.logs = version, nil
		for _, h := range c.table.snapshot(nil) {
			if h.log.Config().Compact {
				c.logs = append(c.logs, h)
			}
		}
	}
	return c.logs
}
