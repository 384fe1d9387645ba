package storage

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// If a log was set back, its files still agree with each other. So only something outside of them can show the loss:
//
//   - ZooKeeper knows a later generation of the log directory (Generations).
//   - Another replica has committed records that the log lacks (NoteSetBack).
//
// Either way the log gets the doubt replicastatus.Outdated.

// outdated is the evidence about a log that was set back.
var outdated = Evidence{Doubt: replicastatus.Outdated, Limit: replicastatus.NoLimit}

// NoteSetBack puts a log in doubt because another replica has the committed offsets from the offset from to before the offset to,
// and this log lacks them. It does not wait for a disk. Call Doubts.SaveRaised afterwards.
//
// hasFetched means that the log has matched a leader's since the start. That leader was set back then, and this disk is not damaged.
func (s *Store) NoteSetBack(tp protocol.TopicPartition, from, to int64, hasFetched bool) {
	s.Doubts.raise(tp, outdated)
	pl := s.table.get(tp)
	if pl == nil || hasFetched {
		return
	}
	damage := setBackDamage(pl.log.Dir(), "the log was set back: another replica has committed records that it lacks")
	damage.Topic = tp.Topic
	damage.Partition = tp.Partition
	damage.From = from
	damage.To = to
	pl.dir.noteDamage(damage)
}

// setBackDamage returns a damage that has ended, because the broker no longer trusts the content. The doubts show the rest.
func setBackDamage(path, reason string) replicastatus.Damage {
	return replicastatus.Damage{
		File: path, Reason: reason, Found: time.Now(), State: replicastatus.DamageRepaired,
		Detail: "The broker compares its records with the other replicas before it leads, and copies what it lacks.",
	}
}
