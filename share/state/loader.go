package state

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// loader builds the state machines of one partition of __share_group_state.
type loader struct {
	limits   *limits
	machines map[Key]*machine
}

func newLoader(l *limits) *loader {
	return &loader{limits: l, machines: map[Key]*machine{}}
}

// Add implements coordinator.Loader.
func (l *loader) Add(r coordinator.Record) error {
	recordType, key, err := parseKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		delete(l.machines, key)
		return nil
	}
	h, batches, err := parseValue(recordType, r.Value)
	if err != nil {
		return err
	}
	m := l.machines[key]
	switch {
	case recordType == snapshotRecord:
		m = newMachine(key, l.limits)
		m.exists, m.header, m.snapshotAt = true, h, r.BatchOffset
		l.machines[key] = m
	case m == nil:
		return nil // its snapshot was cut off, so a newer one follows
	default:
		m.updates++
	}
	m.apply(Update{LeaderEpoch: h.leaderEpoch, StartOffset: h.startOffset, Batches: batches})
	return nil
}

// Finish implements coordinator.Loader.
func (l *loader) Finish(time.Time) map[string]*machine {
	machines := make(map[string]*machine, len(l.machines))
	for key, m := range l.machines {
		machines[key.String()] = m
	}
	return machines
}
