// Package relaystatus describes what the leader of a relay partition reports about it. Package relay defines the words of relay
// topics.
//
// A "queue" here has the records to forward to one target partition.
package relaystatus

// ConfigName is the report on a relay topic. It has a [Partition] for each partition that the broker leads.
const ConfigName = "gracchus.relay.status"

// The values of Partition.State.
const (
	Loading = "loading" // the leader reads the partition's state
	Running = "running"
	Paused  = "paused" // see Partition.Error
)

// The values of Record.State, and of the label state in metrics.
const (
	Undecided = "undecided"
	Waiting   = "waiting"
	Ready     = "ready"
)

// Partition is the report about one relay partition. Times are Unix times in ms.
type Partition struct {
	Partition int32  `json:"partition"`
	State     string `json:"state"`
	Error     string `json:"error,omitempty"` // why the partition is paused

	Undecided int64 `json:"undecided"` // half messages without a decision
	Waiting   int64 `json:"waiting"`   // timers that are not due, or not yet forwarded
	Ready     int64 `json:"ready"`     // records that are not forwarded to all their targets yet
	Unread    int64 `json:"unread"`    // records that the leader has not read, for example behind an open transaction
	// WithoutID is the number of waiting timers that have no id, so that nobody can cancel them.
	WithoutID int64 `json:"withoutId,omitempty"`
	// Unanswered is the number of half messages that got no decision after their first check, so
	// that they were checked again.
	Unanswered int64 `json:"unanswered"`
	// OverdueMS is how long the most overdue timer, check or blocked queue has waited.
	OverdueMS int64 `json:"overdueMs"`
	// Failed counts the records that went to the failed topic since this broker began to lead. The key is the reason, as in
	// their header relay.error.
	Failed map[string]int64 `json:"failed,omitempty"`
	// Duplicates counts the records that were dropped since this broker began to lead, because their header relay.dedup.id
	// repeated that of an earlier record.
	Duplicates int64 `json:"duplicates,omitempty"`
	// DedupIDs is the number of ids that are remembered for deduplication.
	DedupIDs int64 `json:"dedupIds,omitempty"`
	// MemoryFull means that the leader has refused records in the last minute, because the limit gracchus.relay.memory.bytes
	// was reached.
	MemoryFull bool `json:"memoryFull,omitempty"`

	Blocked []Blocked `json:"blocked,omitempty"` // the queues that have waited longest, at most MaxListed
	Next    []Record  `json:"next,omitempty"`    // the records that are due first, at most MaxListed
}

// MaxListed limits the lists of a Partition.
const MaxListed = 20

// Pending returns the number of records that are not forwarded completely.
func (p *Partition) Pending() int64 { return p.Undecided + p.Waiting + p.Ready + p.Unread }

// Blocked is a queue of records to forward that its target partition does not take.
type Blocked struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"` // −1 if the topic's partitions are not known
	Records   int64  `json:"copies"`
	SinceMS   int64  `json:"sinceMs"`
	Error     string `json:"error"`
}

// Record is an undecided or waiting record.
type Record struct {
	// Offset is where the producer appended the record. That offset may be gone from the log. If a record waits long, the
	// leader appends it again, so that the old part of the log can be deleted.
	Offset int64  `json:"offset"`
	State  string `json:"state"`
	DueMS  int64  `json:"dueMs"`  // for a half message, the time of its next check or of its expiry
	Checks int    `json:"checks"` // how often a half message was checked
}
