package console

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// These constants estimate the memory that a reading of all partitions or groups holds at its peak, most of which is the
// metadata.
const (
	bytesPerPartition = 250
	bytesPerGroup     = 1000
)

const (
	admitTimeout = time.Minute
	// A cluster is large if a reading needs more than largeBytes. That is about 50,000 partitions.
	largeBytes = 12 << 20
	// A reading consists of steps, each with the timeout stepTimeout. In a large cluster, timePerPartition is added for each
	// partition, because all metadata comes in one response. The value is generous enough for a busy broker.
	timePerPartition = 20 * time.Microsecond
)

// admitFunc waits until a reading may begin. timeoutPerStep is the timeout of each step of the reading. The caller calls release
// at the end.
type admitFunc func(context.Context) (timeoutPerStep time.Duration, release func(), err error)

// memoryBudget limits the memory that all readings take together. Users cannot share a reading, because their rights may show them
// different topics. A reading that needs more than the limit runs alone.
type memoryBudget struct {
	*budget.Weighted
	partitions func() int   // returns the number of partitions in the cluster
	groups     atomic.Int64 // the highest number of groups that any user has seen
}

func newMemoryBudget(limitBytes int64, partitions func() int) *memoryBudget {
	return &memoryBudget{Weighted: budget.NewWeighted(limitBytes), partitions: partitions}
}

// sawGroups records that a reading has found n groups, for the estimates of later readings.
func (m *memoryBudget) sawGroups(n int) {
	for {
		most := m.groups.Load()
		if int64(n) <= most {
			return
		}
		m.groups.CompareAndSwap(most, int64(n)) // fails if another goroutine was faster; the loop checks the value again in any case
	}
}

// needed returns the memory of one reading.
func (m *memoryBudget) needed() int64 {
	return bytesPerPartition*int64(m.partitions()) + bytesPerGroup*m.groups.Load()
}

func (m *memoryBudget) isLarge() bool { return m.needed() > largeBytes }

// scaledStepTimeout returns how long one step of a reading may take in a cluster of this size.
func (m *memoryBudget) scaledStepTimeout() time.Duration {
	if !m.isLarge() {
		return stepTimeout
	}
	return stepTimeout + timePerPartition*time.Duration(m.partitions())
}

// admit is an admitFunc. It waits for the memory of one reading, and returns errBusy if it does not get it within admitTimeout. It
// reports its progress, so that the user sees why a page takes long.
func (m *memoryBudget) admit(ctx context.Context) (timeoutPerStep time.Duration, release func(), err error) {
	bytes := min(m.needed(), m.Size()) // a larger reading takes the whole semaphore
	if acquired := m.TryAcquire(bytes); !acquired {
		progress.Report(ctx, progress.Step{What: "waiting for other readings"})
		ctx, cancel := context.WithTimeout(ctx, admitTimeout)
		defer cancel()
		if _, err := m.Acquire(ctx, bytes); err != nil {
			return 0, nil, errBusy
		}
	}
	if m.isLarge() {
		progress.Report(ctx, progress.Step{What: "reading the partitions and groups"})
	}
	return m.scaledStepTimeout(), func() { m.Release(bytes) }, nil
}

// Budgets returns the usage of the memory for readings.
func (c *Console) Budgets() []budget.Usage { return []budget.Usage{c.memory.Usage("console_readings")} }
