package replica

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
)

// The link between two brokers can break while both are still registered in ZooKeeper. This file has what replicas do
// about that. See docs/design/failover.md.

// admits reports whether a follower may join a leader's ISR once it has caught up. r is this broker's role as the leader.
//
// A follower can catch up even over a broken link, because a link with repeated interruptions counts as broken too. As a member
// of the ISR, that follower would hold up the writes at the next interruption. So it is admitted only if the ISR has too few
// working members.
func (s *shared) admits(r *role, id int32) bool {
	if s.connected(id) {
		return true
	}
	working := 0
	for _, member := range r.isr {
		if s.connected(member) {
			working++
		}
	}
	return s.alive(id) && !election.EnoughReplicas(working, r.minInSync())
}

// connected reports whether a broker is registered, and its link to this one works.
func (s *shared) connected(id int32) bool {
	return s.alive(id) && !s.view.Snapshot().Links().IsBroken(s.broker, id)
}

// TakeSilentLeaders returns the leaders that have not responded to a fetch since the last call.
func (r *Replicas) TakeSilentLeaders() (leaders []int32) {
	pool := r.fetchers
	if pool == nil {
		return nil
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for f := range pool.all() {
		silent := f.silence.Take() // this also starts the next period of observation
		if silent && f.counts.partitions > 0 {
			leaders = append(leaders, f.leader)
		}
	}
	return leaders
}

// LastFetchFailure returns when a fetch from any leader has last failed as a whole. It is zero before the first time.
func (r *Replicas) LastFetchFailure() time.Time {
	if r.fetchers == nil {
		return time.Time{}
	}
	last := r.fetchers.lastFailure.Load()
	if last == nil {
		return time.Time{}
	}
	return *last
}

// GiveUp ends leaderships that the controller has moved while it could not reach this broker. The changes have the states
// from ZooKeeper. Each change must name another leader or none, because only the controller may make this broker a leader.
func (r *Roles) GiveUp(ctx context.Context, changes []RoleChange) {
	r.mu.Lock()
	controllerEpoch := r.controllerEpoch
	r.mu.Unlock()
	// Apply the changes as if the controller had sent them. Apply may fail, and it keeps the old role if this broker does not know
	// the new leader. The loop below ends the leaderships that are left in both cases.
	_, _ = r.Apply(ctx, controllerEpoch, changes)
	for _, c := range changes {
		p := r.table.get(c.Partition)
		if p == nil {
			continue
		}
		if epoch, leads := p.Leads(); leads && epoch < c.LeaderEpoch {
			p.swapper().resign(epoch)
		}
	}
}

// interruptRepaired interrupts the fetches from brokers that did not respond before and do now, so that the fetchers connect again.
// During an outage, TCP waits ever longer between retransmissions, so the old connection would notice the repair late.
func (pool *fetcherPool) interruptRepaired(wereSilent, areSilent []int32) {
	for _, id := range wereSilent {
		if !slices.Contains(areSilent, id) {
			pool.interruptFrom(id)
		}
	}
}
