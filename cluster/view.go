package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// View is a broker's metadata cache. It holds the current Snapshot.
//
// Readers never wait: they load a pointer. Each change creates a new snapshot, which shares most of its memory with the old one.
type View struct {
	mu      sync.Mutex // serializes the changes, see replace
	current atomic.Pointer[Snapshot]
}

// NewView returns an empty view: without brokers, topics and controller.
func NewView() *View {
	v := &View{}
	v.current.Store(&Snapshot{controllerID: -1, replaced: make(chan struct{})})
	return v
}

// Snapshot returns the newest snapshot.
func (v *View) Snapshot() *Snapshot { return v.current.Load() }

// HasTopic reports whether the current snapshot has a topic.
func (v *View) HasTopic(name string) bool {
	_, exists := v.Snapshot().Topic(name)
	return exists
}

// Wait waits for a snapshot for which done returns true, and returns it. If ctx ends first,
// it returns the newest snapshot and ctx's error. It calls done on the caller's goroutine.
func (v *View) Wait(ctx context.Context, done func(*Snapshot) bool) (*Snapshot, error) {
	for {
		s := v.Snapshot()
		if done(s) {
			return s, nil
		}
		if err := async.Wait(ctx, s.replaced); err != nil {
			return v.Snapshot(), err
		}
	}
}

// Sleep is the pause before a request to a leader is repeated. It ends early when the view has a newer snapshot,
// which may name another leader. It returns ctx's error.
func (s *Snapshot) Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-s.replaced:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Apply merges the content of an UpdateMetadata request, and returns the partitions that it has deleted. The caller has checked
// the controller epoch. Apply takes ownership of the slices in u.
func (v *View) Apply(u Update) (removed []protocol.TopicPartition) {
	v.replace(func(m *merger) {
		m.next.controllerID = u.ControllerID
		m.next.brokers = sortedBrokers(u.Brokers)
		for _, t := range u.Topics {
			m.merge(t)
		}
		removed = m.removed
	})
	return removed
}

// Remove removes topics whose deletion this broker has missed. A newer topic of the same name stays.
func (v *View) Remove(topics []*Topic) {
	v.replace(func(m *merger) {
		for _, t := range topics {
			if now, known := m.next.Topic(t.Name); known && now.ID == t.ID {
				m.subtractFromStatistics(now)
				m.drop(now)
			}
		}
	})
}

// Refresh merges newer partition states that this broker has read from ZooKeeper, because the controller could not reach it.
// It ignores unknown topics, and those whose id differs from the view's.
func (v *View) Refresh(topics []TopicUpdate) {
	v.replace(func(m *merger) {
		for _, t := range topics {
			if now, known := m.next.Topic(t.Name); known && now.ID == t.ID {
				m.merge(t)
			}
		}
	})
}

// SetLinks stores what package failover has found: the broken links, and the brokers that do not respond to this broker's
// probes.
func (v *View) SetLinks(links Links, silent []int32) {
	s := v.Snapshot()
	if s.links.Equal(links) && slices.Equal(s.silent, silent) {
		return
	}
	v.replace(func(m *merger) {
		m.next.links = links
		m.next.silent = silent
	})
}

// replace publishes a changed copy of the current snapshot. The function change gets a merger, which has the copy in its field next,
// and clones each shared map before writing to it. Closing old.replaced wakes the goroutines that wait for a newer snapshot.
func (v *View) replace(change func(*merger)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	old := v.current.Load()
	next := *old
	next.replaced = make(chan struct{})
	change(&merger{next: &next})
	v.current.Store(&next)
	close(old.replaced)
}

// sortedBrokers sorts brokers by id. Of two entries with the same id it keeps the later
// one.
func sortedBrokers(in []Broker) []Broker {
	slices.SortStableFunc(in, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	out := in[:0]
	for i, b := range in {
		if i+1 < len(in) && in[i+1].ID == b.ID {
			continue
		}
		out = append(out, b)
	}
	return out
}
