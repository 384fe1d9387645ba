package state

import "github.com/gracchus-mq/gracchus/protocol"

// The memory that the state takes at most, in bytes.
const (
	RecordBytes = 64 // for each pending record
	QueuedBytes = 16 // for each unwritten record
	DedupBytes  = 56 // for each id in the deduplication window
)

// State is the state of one relay partition. It is not safe for concurrent use.
type State struct {
	// Position is the offset of the next record to read. It never decreases.
	Position int64

	Records  Records  // the half messages and timers that wait
	History  History  // the latest decisions about such records
	Queues   Queues   // the records that wait to be written to their targets
	Usage    Usage    // which parts of the log are still needed
	Window   Window   // the ids for deduplication
	Receipts Receipts // where the written records are

	ops encoder // the operations that are not saved yet; the parts above add to it through pointers
}

// New returns an empty state whose Position is start. The caller replays the stored operations, and then
// calls Index and Window.Index.
func New(start int64) *State {
	// Usage divides the log into zones. It begins with one zone, in which no offset has been counted yet.
	s := &State{Position: start, Usage: Usage{zones: []Zone{{Base: start}}, highest: -1}}
	s.Records = Records{ops: &s.ops, usage: &s.Usage}
	s.Records.schedule.table = &s.Records.table
	s.Records.ids.table = &s.Records.table
	s.History = History{ops: &s.ops, latest: map[ID]int32{}}
	s.Queues = Queues{
		ops:      &s.ops,
		usage:    &s.Usage,
		byTarget: map[protocol.TopicPartition]*Queue{},
		ready:    queueCounts{groups: map[int64]countGroup{}},
		numbers:  map[string]int{},
	}
	s.Window.ops = &s.ops
	s.Receipts = Receipts{byTarget: map[protocol.TopicPartition]*Chain{}, byNumber: map[int64]*Chain{}}
	return s
}

// Index builds the indexes and counters after the replay. That is cheaper than to keep them current
// during the replay.
func (s *State) Index() {
	s.Records.index()
	s.Queues.index()
}

// Pending returns the number of undecided, waiting and ready records.
func (s *State) Pending() int { return s.Records.Len() + s.Queues.Ready() }

// Memory returns the bytes that are charged for the pending records, the queues and the deduplication ids.
func (s *State) Memory() int64 {
	return RecordBytes*int64(s.Pending()) + QueuedBytes*int64(s.Queues.RecordCount()) + DedupBytes*int64(s.Window.Len())
}

// Unsaved returns the size of the operations that TakeOperations and Receipts.TakeOperations would return.
func (s *State) Unsaved() int { return len(s.ops.buf) + len(s.Receipts.ops.buf) }

// SavePosition makes sure that Position is saved soon. Changing Position adds no operation, and so causes no save. But every save
// includes Position. SavePosition therefore adds an operation only if no other one waits to be saved.
func (s *State) SavePosition() {
	if s.Unsaved() == 0 {
		s.ops.op(opPosition, s.Position)
	}
}

// TakeOperations returns the encoded operations since the last call. The last of them stores Position. The
// result is valid until the next change.
func (s *State) TakeOperations() []byte {
	s.ops.op(opPosition, s.Position)
	return s.ops.take()
}
