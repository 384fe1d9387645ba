// Package sharestatus describes what the leader of a partition reports about a share group. It is not a
// promised API.
//
// Clients get the report with DescribeConfigs: a broker returns the read-only setting [ConfigName] of a
// GROUP resource only to a request that names it. Its value is a JSON array of [Partition], with the
// partitions that this broker leads.
//
// A leader loads a partition's state at the group's first fetch. Until then the report does not have
// the partition, and its whole lag is ready.
package sharestatus

// ConfigName is the name under which DescribeConfigs returns the report.
const ConfigName = "gracchus.share.status"

// The values of the label state in metrics.
const (
	Ready          = "ready"
	Unacknowledged = "unacknowledged"
	Waiting        = "waiting"
)

// Partition is the report about one partition of a share group. Times are Unix times in ms.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`

	StartOffset int64 `json:"startOffset"` // the group is done with all records below it
	EndOffset   int64 `json:"endOffset"`   // the end of what the group may read

	// Ready counts the offsets that a worker can get. Those that nobody has read yet include transaction
	// markers and the gaps of compaction.
	Ready int64 `json:"ready"`
	// Unacknowledged counts the records that workers hold.
	Unacknowledged int64 `json:"unacknowledged"`
	// Waiting counts the records that wait for their next delivery, or for their dead letter to be written.
	Waiting int64 `json:"waiting"`
	// NextRetryMS is when the next back-off ends, or 0.
	NextRetryMS int64 `json:"nextRetryMs,omitempty"`

	// These count since this broker began to lead the partition.
	Accepted    int64 `json:"accepted"`
	Redelivered int64 `json:"redelivered"` // deliveries after a record's first
	DeadLetters int64 `json:"deadLetters"` // written to the dead letter topic
	Discarded   int64 `json:"discarded"`   // rejected or at the delivery limit, without a dead letter
	// Lost counts the offsets that retention or DeleteRecords has removed before the group was done with them.
	Lost       int64 `json:"lost,omitempty"`
	LastLossMS int64 `json:"lastLossMs,omitempty"`

	Blocked *Blocked `json:"blocked,omitempty"` // nil unless the last attempt to write dead letters failed
}

// Lag returns the number of offsets that the group is not done with.
func (p *Partition) Lag() int64 { return p.Ready + p.Unacknowledged + p.Waiting }

// Blocked describes dead letters that cannot be written. The broker keeps trying. They count as waiting.
type Blocked struct {
	Topic   string `json:"topic"` // the dead letter topic
	Letters int64  `json:"letters"`
	SinceMS int64  `json:"sinceMs"`
	Error   string `json:"error"` // the cause, and what to do
}
