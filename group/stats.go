package group

import "sync/atomic"

// counters count what has happened since New.
type counters struct {
	commits            atomic.Uint64
	expired            atomic.Uint64
	consumerRebalances atomic.Uint64 // raised epochs of consumer groups
}
