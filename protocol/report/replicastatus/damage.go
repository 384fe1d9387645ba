package replicastatus

import "time"

// Damage describes a part of a file that has failed a check, and what the broker has done about it.
type Damage struct {
	Topic     string `json:"topic"` // "" for a file that belongs to the whole log directory
	Partition int32  `json:"partition"`
	File      string `json:"file"` // the path
	// From is the first offset that the damage affects, and To the first offset after them. They are equal if it affects no records.
	From   int64       `json:"from"`
	To     int64       `json:"to"`
	Reason string      `json:"reason"` // which check has failed
	Found  time.Time   `json:"found"`
	State  DamageState `json:"state"`
	// Detail is a short sentence for the operator. It says what the broker has done, or what it waits for.
	Detail string `json:"detail,omitempty"`
}

// DamageMemory is how many damages a log directory remembers.
const DamageMemory = 200

// MayLackEnded reports whether a broker's list is so long that the broker may have forgotten damage that has ended.
func MayLackEnded(listed []Damage) bool { return len(listed) >= DamageMemory }

// DamageState says what has become of a Damage. The values are stored, so they must not change.
type DamageState string

const (
	// DamageFound means that the repair is still to come.
	DamageFound DamageState = "found"
	// DamageUnrepairable means that all replicas have responded, and none has the records intact. The broker goes on trying.
	DamageUnrepairable DamageState = "unrepairable"
	// DamageRepaired means that the broker has replaced the file, or has stopped using its content.
	DamageRepaired DamageState = "repaired"
	// DamageSkipped means that an operator has given up the records.
	DamageSkipped DamageState = "skipped"
	// DamageRemoved means that a truncation or retention has removed the damaged part from the log.
	DamageRemoved DamageState = "removed"
)

// Ended reports whether the damage is gone.
func (s DamageState) Ended() bool { return s != DamageFound && s != DamageUnrepairable }
