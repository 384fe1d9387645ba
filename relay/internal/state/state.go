package state

import "github.com/gracchus-mq/gracchus/protocol"

// The memory that the state takes at most, in bytes.
const (
	RecordBytes = 64 // for each pending record
	CopyBytes   = 16 // for each unwritten copy
	DedupBytes  = 56 // for each id in the window
)

// State is the state of one relay partition. It is not safe for concurrent use.
type State struct {
	// Position is the offset of the next record to read. It never decreases.
	Position int64

	Records Records
	History History
	Queues  Queues
	Usage   Usage
	Window  Window

	ops encoder
}

// New returns an empty state that reads the log from start. Replay the stored operations, and then
// call Index and Window.Index.
func New(start int64) *State {
	s := &State{Position: start, Usage: Usage{zones: []Zone{{Base: start}}, highest: -1}}
	s.Records = Records{ops: &s.ops, usage: &s.Usage}
	s.Records.schedule.table, s.Records.ids.table = &s.Records.table, &s.Records.table
	s.History = History{ops: &s.ops, latest: map[ID]int32{}}
	s.Queues = Queues{
		ops: &s.ops, usage: &s.Usage,
		byTarget: map[protocol.TopicPartition]*Queue{}, ready: copyCounts{groups: map[int64]countGroup{}}, numbers: map[string]int{},
	}
	s.Window.ops = &s.ops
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

// Memory returns the bytes that the pending records and the ids in the window count for.
func (s *State) Memory() int64 {
	return RecordBytes*int64(s.Pending()) + CopyBytes*int64(s.Queues.Copies()) + DedupBytes*int64(s.Window.Len())
}

// Unsaved returns the size of the operations that TakeOperations would return.
func (s *State) Unsaved() int { return len(s.ops.buf) }

// SavePosition makes the position a change that is to be saved, also if there is no other one.
func (s *State) SavePosition() {
	if s.Unsaved() == 0 {
		s.ops.op(opPosition, s.Position)
	}
}

// TakeOperations returns the changes since the last call, and the position. The result is valid until
// the next change.
func (s *State) TakeOperations() []byte {
	s.ops.op(opPosition, s.Position)
	return s.ops.take()
}
