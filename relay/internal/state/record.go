package state

import "crypto/sha256"

// ID is the hash of a relay.id. It has 96 bits, so that ids do not collide by chance. The zero value
// means that a record has no id.
type ID [12]byte

// IDOf returns the hash of an id, or zero for nil.
func IDOf(id []byte) ID {
	if id == nil {
		return ID{}
	}
	sum := sha256.Sum256(id)
	return ID(sum[:len(ID{})])
}

// Stage says what a record waits for. The numbers are stored in the log, so they must not change.
type Stage uint8

const (
	free Stage = iota // marks a place in the table that has no record

	// Undecided is a half message that waits for its commit or rollback. At Due it expires, or gets its next check.
	Undecided
	// Checking is a half message whose check is not written yet. It has no due time.
	Checking
	// Waiting is a timer that is ready at Due.
	Waiting
	// Committed is a committed half message that is ready at Due.
	Committed
)

// IsHalf reports whether the record waits for a decision.
func (s Stage) IsHalf() bool { return s == Undecided || s == Checking }

// Record is a half message or a timer that waits. Its bytes, the payload, are only in the log.
type Record struct {
	Source   int64 // the offset at which the producer appended it
	Location int64 // the offset of its payload: Source, or a later offset if the payload was written again
	Due      int64 // Unix time in ms
	ID       ID
	Size     int32 // of the payload, in bytes
	Checks   int   // the number of checks that were queued so far
	Stage    Stage
}

// Slot is the place of a record in the table. Operations refer to records by their slots.
type Slot uint32

// entry is a Record as the table keeps it, packed into 48 bytes. The table also has a heap that orders the records by due time, and
// an index of their ids. With its places in those, a record takes at most 64 bytes.
type entry struct {
	source, location, due int64
	id                    ID
	size                  int32
	heapIndex             uint32 // its position in the heap
	tag                   tag    // the stage and the number of checks
}

func pack(r Record) entry {
	return entry{source: r.Source, location: r.Location, due: r.Due, id: r.ID, size: r.Size, tag: tagOf(uint8(r.Stage), r.Checks)}
}

func (e *entry) stage() Stage { return Stage(e.tag.kind()) }

func (e *entry) record() Record {
	return Record{Source: e.source, Location: e.location, Due: e.due, ID: e.id, Size: e.size, Checks: e.tag.number(), Stage: e.stage()}
}

// checkCount returns the record's Checks.
func (e *entry) checkCount() int { return e.tag.number() }

// tag packs two values: a kind in the low 4 bits, and a number in the high 28 bits. In an entry, they are the Stage and Checks.
type tag uint32

func tagOf(kind uint8, number int) tag { return tag(number)<<4 | tag(kind) }
func (t tag) kind() uint8              { return uint8(t & 15) }
func (t tag) number() int              { return int(t >> 4) }
