package commitlog

import "github.com/gracchus-mq/gracchus/storage/journal"

// Priority decides how much of the reserve an append may use, so that the appends which help to free space still succeed when
// the disk is full. The constants go from low to high, and each priority leaves a part of the reserve to the higher ones.
type Priority int8

const (
	// Ordinary appends get none of the reserve. They fail until the disk has room again.
	Ordinary Priority = iota
	// Draining appends let a queue or a relay topic finish records, for example by writing dead letters. They can be large.
	Draining
	// GroupState is for offset commits, acknowledgements and the members of groups.
	GroupState
	// Unblocking appends, such as the end of a transaction, let the last stable offset advance. Consumers, compaction and
	// uploads wait for that offset.
	Unblocking
	// RemoteMetadata is for the topic that lists the remote segments. A tiered log can delete a local segment only after its
	// remote segment is listed there.
	RemoteMetadata
)

// Space hands out the space of a disk that may be full.
type Space interface {
	// Check is called before every append. After an error, the append fails without changing anything.
	// The error satisfies vfs.IsNoSpace.
	Check(p Priority, bytes int) error
	// Release is called after a write has failed with err for lack of space. It reports whether it has freed a part of the
	// reserve for this priority. If so, the write is repeated.
	Release(p Priority, err error) bool
}

// unknownSpace is used if nobody watches the disk's space.
type unknownSpace struct{}

func (unknownSpace) Check(Priority, int) error    { return nil }
func (unknownSpace) Release(Priority, error) bool { return false }

// Writer has the append methods of Log, with a chosen priority. Log's own methods use Ordinary.
type Writer struct {
	log      *Log
	priority Priority
	hold     *journal.Hold // may be nil
}

// WithPriority returns a Writer.
func (l *Log) WithPriority(p Priority) Writer { return Writer{log: l, priority: p} }

// WithHold returns a Writer whose appends may wait for the release of h before they become durable.
func (w Writer) WithHold(h *journal.Hold) Writer {
	w.hold = h
	return w
}
