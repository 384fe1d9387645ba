package cleaner

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Status is the current state of compaction.
type Status struct {
	// LastRun is when the cleaner last looked for a log to compact, or zero if it never has. If log.cleaner.enable is true, the time
	// since then is at most log.cleaner.backoff.ms plus the duration of one compaction.
	LastRun time.Time
	// DirtiestRatio is the greatest dirty ratio of a log at that time.
	DirtiestRatio float64
	// Uncleanable are the logs that are no longer compacted because of their content.
	Uncleanable []Uncleanable
}

// Uncleanable is a log that cannot be compacted.
type Uncleanable struct {
	Partition protocol.TopicPartition
	Dir       string // the log directory
	Since     time.Time
	Err       error
}

// Status returns the current status. Uncleanable is sorted by partition.
func (c *Cleaner) Status() Status {
	k := &c.compactor
	k.mu.Lock()
	defer k.mu.Unlock()
	status := Status{LastRun: k.lastRun, DirtiestRatio: k.ratio}
	for log, s := range k.states {
		if s.uncleanable != nil {
			status.Uncleanable = append(status.Uncleanable, Uncleanable{
				Partition: log.Partition(),
				Dir:       log.Disk().Path(),
				Since:     s.since,
				Err:       s.uncleanable,
			})
		}
	}
	slices.SortFunc(status.Uncleanable, func(a, b Uncleanable) int { return a.Partition.Compare(b.Partition) })
	return status
}
