package state

// historySize is the number of decisions that a partition remembers.
const historySize = 100_000

// Outcome is the set of decisions that had an effect on a record. Its bits are stored in the log, so their values must not change.
type Outcome uint8

// WasCommitted and WasCancelled can occur together, because a committed half message can be cancelled while it waits for its due
// time. All other bits exclude each other.
const (
	WasCommitted Outcome = 1 << iota
	WasRolledBack
	WasCancelled
	WasExpired
)

// History has the latest decisions (commits, rollbacks, cancels and expiries) by the id of their
// record. With it, the relay can tell a repeated decision from one that contradicts an earlier one.
type History struct {
	ops *encoder // encodes each change for the log, from which the state can be restored

	ring   []decision
	oldest int          // the index of the oldest decision in ring, once that is full
	latest map[ID]int32 // the index of each id's latest decision
}

type decision struct {
	id      ID
	outcome Outcome
}

// Outcome returns what happened to the last record with this id, or 0 if that is unknown.
func (h *History) Outcome(id ID) Outcome {
	if i, ok := h.latest[id]; ok {
		return h.ring[i].outcome
	}
	return 0
}

// Remember adds a decision, and forgets the oldest one if the history is full.
func (h *History) Remember(id ID, o Outcome) {
	h.ops.addDecision(id, o)
	h.add(decision{id, o})
}

func (h *History) add(d decision) {
	i := len(h.ring)
	if i < historySize {
		h.ring = append(h.ring, d)
	} else {
		i = h.oldest
		h.oldest = (h.oldest + 1) % historySize
		if old := h.ring[i].id; h.latest[old] == int32(i) { // otherwise the id has a newer decision, which must stay
			delete(h.latest, old)
		}
		h.ring[i] = d
	}
	h.latest[d.id] = int32(i)
}
