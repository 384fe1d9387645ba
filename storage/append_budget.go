package storage

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// This file limits the memory of the appends that wait for the disk of a log directory.

const (
	// defaultAppendBytes is the default of Config.AppendBytes, which limits the bytes of the appends under way in one directory.
	defaultAppendBytes = 28 << 20
	// appendRetryDelay is how long an append that exceeds Config.AppendBytes waits before it tries again.
	appendRetryDelay = 5 * time.Millisecond
)

// BeginAppend and EndAppend implement commitlog.Disk. They limit the bytes of the appends that are under way, so that a slow disk
// cannot fill the memory with waiting records. BeginAppend waits until the append fits. It fails only if the disk hangs.
func (d *directory) BeginAppend(bytes int) error {
	a := &d.appends
	if a.enter(int64(bytes)) {
		return nil
	}
	begun := time.Now()
	defer func() { a.CountWait(time.Since(begun)) }()
	for !d.Hangs() {
		time.Sleep(appendRetryDelay)
		if a.enter(int64(bytes)) {
			return nil
		}
	}
	return fmt.Errorf("log directory %s completes no writes, and %d MiB of records already wait for it: %w",
		d.path, a.Limit>>20, kerr.KafkaStorageError)
}

func (d *directory) EndAppend(bytes int) { d.appends.Add(-int64(bytes)) }

// appendBudget bounds the bytes of clients' records in the appends to one directory.
type appendBudget struct {
	// Each append changes the usage. The padding keeps it off the cache lines of the fields that each operation reads.
	_ [64]byte
	budget.Memory
	_ [64]byte
}

// enter reports whether an append of n bytes fits, and if so counts it. An append always fits if no other is under way, so that
// one that is larger than the limit does not wait for ever.
func (a *appendBudget) enter(n int64) bool {
	entered := a.Add(n)
	if entered <= a.Limit || entered == n {
		return true
	}
	a.Add(-n)
	return false
}

// Budgets returns how much of the store's limits is in use. The first entry is for Config.AppendBytes. It has the usage of the
// directory with the most bytes under way, and the waits of all directories. Waits for writeMonitor.slots count too, because
// they also mean that a disk is too slow. The other entries are those of compaction.
func (s *Store) Budgets() []budget.Usage {
	all := budget.Usage{Name: "directory_appends"}
	for _, d := range s.Directories {
		all.Merge(d.appends.Usage(all.Name))
		all.Merge(d.writes.slots.shortages.Usage(all.Name, 0, 0)) // adds only the waits, with no limit and no bytes
	}
	return append([]budget.Usage{all}, s.cleaner.Budgets()...)
}
