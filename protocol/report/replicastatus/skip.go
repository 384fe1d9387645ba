package replicastatus

import (
	"fmt"
	"slices"
	"time"
)

// SkipCommand returns the command that gives up the unrepairable records of a partition.
func SkipCommand(topic string, partition int32) string {
	return fmt.Sprintf("gracchus cluster skip-damage %s --partition %d", topic, partition)
}

// SkipRequest asks the leader of a partition to give up damaged records. It names the damage that the operator has seen, so that no
// other records are given up.
type SkipRequest struct {
	Partition int32        `json:"partition"`
	Seen      []SeenDamage `json:"seen"`
}

// SeenDamage names a Damage of a partition. The time tells it from later damage at the same offsets, and from that of another broker
// or of another topic with the same name.
type SeenDamage struct {
	From  int64     `json:"from"`
	To    int64     `json:"to"`
	Found time.Time `json:"found"`
}

// Seen returns the name of the damage for a SkipRequest.
func (d Damage) Seen() SeenDamage { return SeenDamage{From: d.From, To: d.To, Found: d.Found} }

// Equal reports whether both name the same damage.
func (s SeenDamage) Equal(other SeenDamage) bool {
	return s.From == other.From && s.To == other.To && s.Found.Equal(other.Found)
}

// Equal reports whether a request repeats another one.
func (r SkipRequest) Equal(other SkipRequest) bool {
	return r.Partition == other.Partition && slices.EqualFunc(r.Seen, other.Seen, SeenDamage.Equal)
}

// Covers reports whether the operator has seen the offsets [from, to).
func (r SkipRequest) Covers(from, to int64) bool {
	return slices.ContainsFunc(r.Seen, func(s SeenDamage) bool { return s.From <= from && to <= s.To })
}

// Skip says what has become of a SkipRequest.
type Skip struct {
	Request SkipRequest `json:"request"`
	Runs    bool        `json:"runs,omitempty"`
	Losses  []Loss      `json:"losses,omitempty"` // those that were reported, also after an error
	Error   string      `json:"error,omitempty"`  // why some of the damage is left
}
