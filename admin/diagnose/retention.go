package diagnose

import (
	"fmt"
	"time"
)

// Retention and DeleteRecords wait neither for a queue nor for a consumer group. This file has what the checks of both share.

// RetentionRisk says how close the unread records of a queue or a group are to being deleted, in one partition.
type RetentionRisk struct {
	Time time.Duration // retention.ms; negative if time deletes nothing
	// Old is the number of offsets from the reader's offset on that are older than half of Time.
	Old       int64
	Bytes     int64 // retention.bytes; negative if size deletes nothing
	LogBytes  int64 // the size of the partition; 0 if it is unknown
	Compacted bool
}

// isNearSize reports whether the log from an offset on takes more than half of retention.bytes. It assumes that all records have the
// same size.
func (r *RetentionRisk) isNearSize(offset, logStart, end int64) bool {
	all := end - logStart
	if r.Bytes < 0 || logStart < 0 || all <= 0 {
		return false
	}
	unread := min(end-offset, all)
	return int64(float64(r.LogBytes)*float64(unread)/float64(all)) > r.Bytes/2
}

type lossKind int

const (
	recordsLost    lossKind = iota // records were deleted
	recordsSkipped                 // a group has moved past such records
	nearTimeLimit                  // unread records are older than half of retention.ms
	nearSizeLimit                  // unread records take more than half of retention.bytes
	mayBeCompacted                 // compaction may remove the unfinished records of a queue
)

// lossCause is the key by which losses, and risks of them, are grouped into problems.
type lossCause struct {
	kind  lossKind
	topic string
}

// nearLimit describes the limit of nearTimeLimit or nearSizeLimit, and how to raise it. Both texts end a sentence.
func (c lossCause) nearLimit(limits *RetentionRisk) (what, raise string) {
	measure, setting, value := "age", "retention.ms", limits.Time.Milliseconds()
	if c.kind == nearSizeLimit {
		measure, setting, value = "size", "retention.bytes", limits.Bytes
	}
	what = fmt.Sprintf("in topic %s with more than half the %s at which %s=%d deletes records.", c.topic, measure, setting, value)
	raise = fmt.Sprintf("keep the records for longer with gracchus config alter topic %s --add-config %s=N.", c.topic, setting)
	return what, raise
}
