package state

import "slices"

// The leader of a relay partition forwards the partition's records to other topics. A copy is a record that has yet to be written to
// one target partition.

// Copy is a queued copy, in 16 bytes. It does not hold the record's bytes (the payload), but only their offset in the log.
type Copy struct {
	Location int64 // the offset of the payload
	Size     int32 // of the payload, in bytes
	tag      tag   // packs the kind and the number; see NewCopy
}

// Kind says why a copy is written. The numbers are stored.
type Kind uint8

// Routed is an ordinary copy for a route's target.
//
// A half message is a record that is held back until its producer commits it or rolls it back. If that decision is late, a copy of
// the kind Check asks for it.
//
// The kinds from Conflict on are for the failed topic, which collects what cannot be delivered. Each names a reason.
const (
	Routed Kind = iota
	Check
	Conflict
	UnknownID
	DuplicateID
	Expired
	Unrouted
	NoTarget
	TooLarge
	Refused
	Invalid

	Kinds // the number of kinds
)

var errorNames = [Kinds]string{
	Conflict:    "conflict",
	UnknownID:   "unknown-id",
	DuplicateID: "duplicate-id",
	Expired:     "expired",
	Unrouted:    "unrouted",
	NoTarget:    "no-target",
	TooLarge:    "too-large",
	Refused:     "refused",
	Invalid:     "invalid",
}

// ErrorName returns the value of the header relay.error, or "" for a copy that has not failed.
func (k Kind) ErrorName() string { return errorNames[k] }

// KindOfError reverses ErrorName. It returns Kinds for an unknown name.
func KindOfError(name string) Kind {
	if i := slices.Index(errorNames[:], name); i > 0 {
		return Kind(i)
	}
	return Kinds
}

// NewCopy returns a copy. The meaning of number depends on the kind. For a check, it counts the half message's checks. For a
// copy to the failed topic, it is the Queues.NameNumber of the target that is at fault. Otherwise it is 0.
func NewCopy(location int64, size int32, kind Kind, number int) Copy {
	return Copy{Location: location, Size: size, tag: tagOf(uint8(kind), number)}
}

// Kind says why the copy is written.
func (c Copy) Kind() Kind { return Kind(c.tag.kind()) }

// CheckCount returns, for a copy of the kind Check, how many checks its half message has had, including this one.
func (c Copy) CheckCount() int { return c.tag.number() }
