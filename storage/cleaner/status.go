package cleaner

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Status is the current state of compaction.
type Status struct {
	// DirtiestRatio is the greatest dirty ratio of a log, when the cleaner last looked for a log to compact.
	DirtiestRatio float64
	// Uncleanable are the logs that are no longer compacted because of their content.
	Uncleanable []Uncleanable
}

// Uncleanable is a log that cannot be compacted.
type Uncleanable struct {
	Partition protocol.TopicPartition
	Dir       string // the log directory
	Err       error
}

// Status returns the current status. Uncleanable is sorted by partition.
func (c *Cleaner) Status() Status {
	k := &c.compactor
	k.mu.Lock()
	defer k.mu.Unlock()
	status := Status{DirtiestRatio: k.ratio}
	for log, s := range k.states {
		if s.uncleanable != nil {
			status.Uncleanable = append(status.Uncleanable, Uncleanable{
				Partition: log.Partition(),
				Dir:       log.Disk().Path(),
				Err:       s.uncleanable,
			})
		}
	}
	slices.SortFunc(status.Uncleanable, func(a, b Uncleanable) int { return a.Partition.Compare(b.Partition) })
	return status
}
