package failover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A client asks for metadata as soon as its leader fails. If the response still names that leader, the client backs
// off, and franz-go does so for five seconds. It is faster to delay the response until there are new leaders.

const (
	maxMetadataWait = 2 * time.Second
	roundPause      = 20 * time.Millisecond // between two rounds of probes, while metadata is stale
)

// role is a leader epoch that the controller has given this broker.
type role struct {
	partition protocol.TopicPartition
	epoch     int32
	received  time.Time
}

// OnRole records a new role of this broker. The controller sends the matching metadata afterwards.
func (a *Agent) OnRole(tp protocol.TopicPartition, leaderEpoch int32) {
	a.newestRole.Store(&role{tp, leaderEpoch, time.Now()})
}

// HasPeers reports whether this broker probes others. If not, AwaitMetadata has nothing to wait for.
func (a *Agent) HasPeers() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.probers) > 0
}

// AwaitMetadata waits while the view probably names leaders that are about to be replaced.
//
// A client can notice a crash before the brokers do, so it always waits for a new round of probes. The round also
// shows whether the other brokers know their new roles.
func (a *Agent) AwaitMetadata(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxMetadataWait)
	defer cancel()
	for a.roundFindsStale(ctx) && async.Sleep(ctx, roundPause) == nil {
	}
	if r := a.newestRole.Load(); r != nil && time.Since(r.received) < maxMetadataWait {
		_, _ = a.cfg.View.Wait(ctx, func(s *cluster.Snapshot) bool { // at the limit, the client gets what there is
			p, known := s.Partition(r.partition)
			return !known || p.LeaderEpoch >= r.epoch
		})
	}
}

// roundFindsStale waits for a round of probes, and reports whether this broker or another one has stale metadata.
// Concurrent callers share the probes.
func (a *Agent) roundFindsStale(ctx context.Context) bool {
	began := a.now()
	for asked := false; ; asked = true {
		a.mu.Lock()
		doubtful := a.machine.InDoubt(a.now())
		pending, stale := a.machine.Round(began)
		for _, id := range pending {
			if p := a.probers[id]; p != nil && !asked {
				async.Signal(p.due)
			}
		}
		if a.changed == nil {
			a.changed = make(chan struct{})
		}
		changed := a.changed
		a.mu.Unlock()
		switch {
		case a.running.Stopped():
			return false
		case len(pending) == 0:
			return stale || a.leaders.anyLeads(a.cfg.View.Snapshot(), doubtful)
		case async.Wait(ctx, changed) != nil:
			return false
		}
	}
}

// leaderCache knows which brokers lead partitions. It reads a snapshot once for each broker that is in doubt.
type leaderCache struct {
	mu       sync.Mutex
	snapshot <-chan struct{} // identifies the snapshot without keeping it in memory
	leaders  map[int32]bool
}

func (c *leaderCache) anyLeads(s *cluster.Snapshot, brokers []int32) bool {
	if len(brokers) == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.snapshot != s.Replaced() {
		c.snapshot, c.leaders = s.Replaced(), map[int32]bool{}
	}
	return slices.ContainsFunc(brokers, func(id int32) bool {
		if _, known := c.leaders[id]; !known {
			c.leaders[id] = leads(s, id)
		}
		return c.leaders[id]
	})
}

func leads(s *cluster.Snapshot, broker int32) bool {
	for t := range s.Topics() {
		for i := range t.Partitions {
			if t.Partitions[i].Leader == broker {
				return true
			}
		}
	}
	return false
}
