// Package sharestatus describes what the leader of a partition reports about a share group. Package share defines the words of
// queues, and package report the commands.
//
// A leader loads a partition's state at the group's first fetch at the latest. Until then the report
// does not have the partition, and a client should count the partition's whole lag as Ready.
package sharestatus

// ConfigName is the report on a share group. It has a [Partition] for each partition that the broker leads.
const ConfigName = "gracchus.share.status"

// ResendPrefix and the name of a share group form the transactional id with which its dead letters are sent back.
const ResendPrefix = "gracchus.resend."

// The values of the label "state" in metrics. They correspond to the fields of Partition with the same names.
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

	// Ready counts the offsets that a worker can get. It may exceed the number of records: in the part of the log that the leader
	// has not read yet, transaction markers and the gaps of compaction count too.
	Ready int64 `json:"ready"`
	// Unacknowledged counts the records that workers hold.
	Unacknowledged int64 `json:"unacknowledged"`
	// Waiting counts the records that wait for their next delivery, or for their dead letter to be written.
	Waiting int64 `json:"waiting"`
	// NextRetryMS is when the next back-off ends, or 0.
	NextRetryMS int64 `json:"nextRetryMs,omitempty"`

	// These count records since this broker began to lead the partition.
	Accepted    int64 `json:"accepted"`
	Redelivered int64 `json:"redelivered"` // deliveries after a record's first
	DeadLetters int64 `json:"deadLetters"` // written to the dead letter topic
	Discarded   int64 `json:"discarded"`   // rejected or at the delivery limit, without a dead letter
	// Lost counts the offsets that retention or DeleteRecords has removed before the group was done with them.
	Lost       int64 `json:"lost,omitempty"`
	LastLossMS int64 `json:"lastLossMs,omitempty"` // when Lost has last grown

	// Expired counts the records that were older than gracchus.message.ttl.ms. Each also counts in DeadLetters or in Discarded.
	Expired int64 `json:"expired,omitempty"`
	// LockTimeouts counts the deliveries whose lock has expired.
	LockTimeouts int64 `json:"lockTimeouts,omitempty"`

	Blocked *Blocked `json:"blocked,omitempty"` // nil unless the last attempt to write dead letters failed

	// WaitingForKey is the part of Waiting that waits for an earlier record with the same key.
	WaitingForKey int64 `json:"waitingForKey,omitempty"`
	// OldestLock is the record that a worker has held for the longest time, or nil.
	OldestLock *Lock `json:"oldestLock,omitempty"`
	// Limit says why the partition delivers no new records although the log has some. It is "" if it delivers them.
	Limit Limit `json:"limit,omitempty"`
}

// Lock is a record that a worker holds.
type Lock struct {
	Offset  int64 `json:"offset"`
	SinceMS int64 `json:"sinceMs"` // the time of its delivery
}

// Limit is a reason for which a partition delivers no new records.
type Limit string

// The limits. A later release may add more.
const (
	// LimitLocks means that share.partition.max.record.locks records are in flight.
	LimitLocks Limit = "locks"
	// LimitWindow means that the next new record is share.partition.max.record.locks offsets beyond the start offset. As in
	// Kafka, one unfinished record then holds up the partition.
	LimitWindow Limit = "window"
	// LimitMemory means that the queues of the leader have used up their memory.
	LimitMemory Limit = "memory"
	// LimitCoordinator means that the share coordinator has no room for a larger state.
	LimitCoordinator Limit = "coordinator"
	// LimitBatch means that the group keeps the order of each key, and the broker cannot read the keys of a batch. To be safe, it
	// delivers the batch's records one at a time, after all earlier ones.
	LimitBatch Limit = "batch"
)

// Lag returns the number of offsets that the group is not done with.
func (p *Partition) Lag() int64 { return p.Ready + p.Unacknowledged + p.Waiting }

// Blocked describes dead letters that cannot be written. The broker keeps trying. They count as waiting.
type Blocked struct {
	Topic   string `json:"topic"` // the dead letter topic
	Letters int64  `json:"letters"`
	SinceMS int64  `json:"sinceMs"`
	Error   string `json:"error"` // the cause, and what to do
}
