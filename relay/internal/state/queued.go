package state

import "slices"

// Queued is a record in a queue, in 16 bytes. It does not hold the payload, but only its location.
type Queued struct {
	Location int64 // the offset of the payload
	Size     int32 // of the payload, in bytes
	tag      tag   // packs the kind and the number; see NewQueued
}

// Kind says why a record is forwarded. The numbers are stored.
type Kind uint8

// Routed is an ordinary record for a route's target.
//
// Check asks for the late decision about a half message.
//
// The kinds from Conflict on are for the failed topic. Each names a reason.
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

// ErrorName returns the value of the header relay.error, or "" for a record that has not failed.
func (k Kind) ErrorName() string { return errorNames[k] }

// KindOfError reverses ErrorName. It returns Kinds for an unknown name.
func KindOfError(name string) Kind {
	if i := slices.Index(errorNames[:], name); i > 0 {
		return Kind(i)
	}
	return Kinds
}

// NewQueued returns an entry for a queue. The meaning of number depends on the kind. For a check, it counts the half message's
// checks. For a record for the failed topic, it is the Queues.NameNumber of the target that is at fault. Otherwise it is 0.
func NewQueued(location int64, size int32, kind Kind, number int) Queued {
	return Queued{Location: location, Size: size, tag: tagOf(uint8(kind), number)}
}

// Kind says why the record is written.
func (rec Queued) Kind() Kind { return Kind(rec.tag.kind()) }

// CheckCount returns, for a record of the kind Check, how many checks its half message has had, including this one.
func (rec Queued) CheckCount() int { return rec.tag.number() }
