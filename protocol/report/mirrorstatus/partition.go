package mirrorstatus

// Partition is a leader's report on a partition of a copy.
type Partition struct {
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	State       State  `json:"state"`
	Reason      string `json:"reason,omitempty"`
	Start       int64  `json:"start"`           // the log start offset
	End         int64  `json:"end"`             // the high watermark
	Copied      int64  `json:"copied"`          // the end of the committed records that came from the source
	SourceEnd   int64  `json:"sourceEnd"`       // the source's high watermark as this leader last saw it, or −1
	LagMS       int64  `json:"lagMs,omitempty"` // the time since it last had all records
	// Stalled means that the partition is behind and makes no progress, and is not merely waiting
	// for other partitions to be copied. Reason says why.
	Stalled bool `json:"stalled,omitempty"`
	// Missed counts the offsets that the source had deleted before this leader could copy them.
	Missed int64 `json:"missed,omitempty"`
	// Stopped says why the copying had stopped by itself: "diverged" if the log differs from the source's, "stale" if it may lack
	// tombstones or markers, and otherwise "". It is set once the topic no longer follows the source, when State no longer shows
	// that reason. The controller stores it in the topic setting gracchus.mirror.stopped.
	Stopped         string        `json:"stopped,omitempty"`
	OpenTransaction bool          `json:"openTransaction,omitempty"`
	Aborted         []Transaction `json:"aborted,omitempty"` // the transactions that this leader aborted when copying ended

	// An operator can have a topic discard the records that the source lacks, so that it can follow again. The leaders then
	// truncate each log at its fork.
	HasFork     bool `json:"hasFork,omitempty"`     // such a discard is under way, and this partition is to be truncated at its fork
	AwaitsEpoch bool `json:"awaitsEpoch,omitempty"` // that truncation waits for the next leader epoch

	SourceStart int64 `json:"sourceStart,omitempty"` // the source's log start offset as this leader last saw it
	// Older is set for a topic that existed here before it joined the mirror. It counts the offsets that the source still has,
	// but that this cluster has already deleted.
	Older  int64  `json:"older,omitempty"`
	Trend  *Trend `json:"trend,omitempty"` // nil until the leader has measured it
	Leader int32  `json:"-"`               // the id of the reporting broker; the receiver of the report sets it
}

// Trend says how the lag has changed recently.
type Trend struct {
	Gain        float64 `json:"gain,omitempty"`        // by how many offsets per second the lag has shrunk; negative if it has grown
	OffsetBytes float64 `json:"offsetBytes,omitempty"` // the mean number of bytes per offset; 0 if nothing was copied yet
}

// Lag returns how many offsets remain to be copied, or −1 if that is unknown. Offsets that the source has deleted do not count.
func (p *Partition) Lag() int64 {
	if p.SourceEnd < 0 {
		return -1
	}
	return max(p.SourceEnd-max(p.Copied, p.SourceStart), 0)
}

// Transaction is a transaction of the source in one partition.
type Transaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}
