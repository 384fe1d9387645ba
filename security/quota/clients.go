package quota

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Config has the windows over which rates are measured. A zero Window means Kafka's default: 11 samples
// of one second each.
type Config struct {
	Window         Window // quota.window.*
	MutationWindow Window // controller.quota.window.*
}

func (w Window) orDefault() Window {
	return Window{Samples: cmp.Or(w.Samples, 11), Size: cmp.Or(w.Size, time.Second)}
}

// Clients has the quotas of clients, and counts what the clients use. All methods may be called
// concurrently.
//
// A quota has one of four kinds: Produce, Fetch, Request or Mutations. The arrays of length numClientKinds are indexed by kind.
type Clients struct {
	clock
	windows [numClientKinds]Window

	// These can be read without mu.
	entities   atomic.Int64
	limited    [numClientKinds]atomic.Int64 // how many entities have a quota of each kind
	generation atomic.Uint64                // increases when a quota changes

	mu       sync.Mutex
	set      map[Entity]limits // the quotas of each entity, by kind; a negative value means no quota
	counters counters
}

// NewClients returns Clients without quotas.
func NewClients(cfg Config) *Clients {
	w := cfg.Window.orDefault()
	windows := [numClientKinds]Window{Produce: w, Fetch: w, Request: w, Mutations: cfg.MutationWindow.orDefault()}
	return &Clients{clock: newClock(), set: map[Entity]limits{}, windows: windows}
}

// Set replaces the quotas of an entity. values are all properties of its configuration. It returns an
// error, and changes nothing, if a quota is not a number.
func (q *Clients) Set(e Entity, values map[string]string) error {
	next, err := parseLimits(values)
	if err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	before, had := q.set[e]
	if !had {
		before = noLimits
	}
	if before == next {
		return nil // this is the usual case: the configuration of most users has only credentials, and no quota
	}
	if next == noLimits {
		delete(q.set, e)
	} else {
		q.set[e] = next
	}
	for kind := range numClientKinds {
		if before[kind] >= 0 {
			q.limited[kind].Add(-1)
		}
		if next[kind] >= 0 {
			q.limited[kind].Add(1)
		}
	}
	q.entities.Store(int64(len(q.set)))
	q.generation.Add(1)
	return nil
}

// Any reports whether any client has a quota.
func (q *Clients) Any() bool { return q.entities.Load() > 0 }

// Limited reports whether any client has a quota of this kind.
func (q *Clients) Limited(kind Kind) bool { return q.limited[kind].Load() > 0 }

// Budgets returns, for the metrics, how many of the MaxCounters counters are in use. It also says how often a client had to
// share a common counter, because all were in use.
func (q *Clients) Budgets() []budget.Usage {
	q.mu.Lock()
	defer q.mu.Unlock()
	return []budget.Usage{q.counters.shared.Usage("quota_counters", MaxCounters, int64(len(q.counters.all)))}
}

// counter returns the counter for a user with a client id, or nil if no quota applies.
func (q *Clients) counter(kind Kind, user, clientID string) *counter {
	q.mu.Lock()
	defer q.mu.Unlock()
	// The counter belongs to owner. If the quota is set for a user, owner has no client id, so all client ids of that user share one
	// counter.
	limit, owner := find(q.set, kind, user, clientID)
	if limit < 0 {
		return nil
	}
	owner = Entity{owner.User.short(), owner.ClientID.short()} // long names are hashed, so that a counter's key stays small
	return q.counters.get(counterKey{kind, owner}, q.windows[kind], limit, q.now())
}
