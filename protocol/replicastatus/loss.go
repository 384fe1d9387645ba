package replicastatus

import (
	"math"
	"time"
)

// NoLimit stands in for a log's offset limit if that is unknown, as after the loss of a disk. Package storage explains the limit.
const NoLimit int64 = math.MaxInt64

// Loss says that a partition has lost committed records, or may have. Its leader has covered their offsets with a gap, so that no
// new record gets one of them.
type Loss struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// From is the first offset of the gap, and To the first offset after it. The gap is usually much larger than the loss.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Committed is the highest high watermark that a replica still knew, and at least From. The records from From up to there
	// are certainly lost.
	Committed int64     `json:"committed"`
	Cause     Cause     `json:"cause"`
	Time      time.Time `json:"time"` // when the leader found the loss
	// Leader is the broker that wrote the gap, and LeaderEpoch the epoch of the gap.
	Leader      int32 `json:"leader"`
	LeaderEpoch int32 `json:"leaderEpoch"`
}

// Certain reports whether committed records are known to be gone. Otherwise nothing proves that the log is complete.
func (l Loss) Certain() bool { return l.Committed > l.From }

// Cause is the reason for a Loss. The values are stored, so they must not change.
type Cause string

const (
	// PowerFailure means that the hosts of the replicas have restarted without a clean stop.
	PowerFailure Cause = "power-failure"
	// UncleanElection means that the leader was neither in the ISR nor in the ELR.
	UncleanElection Cause = "unclean-election"
	// MissingLog means that a log was gone, for example with its disk.
	MissingLog Cause = "missing-log"
	// ShortLog means that a log has lost its end without a reboot.
	ShortLog Cause = "short-log"
)
