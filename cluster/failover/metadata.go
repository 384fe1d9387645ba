package failover

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file delays responses that name leaders while a fail-over is under way.
//
// A client asks for metadata as soon as its leader fails. If the response still names that leader, the client backs off,
// and franz-go does so for five seconds. It is faster to delay the response until there are new leaders.
//
// A client can notice a crash a moment before the brokers do. In a small cluster, all other brokers are neighbours. There, some requests
// wait for one probe to each of them although no failure is known. That is a "check".

const (
	maxMetadataWait = 2 * time.Second
	roundPause      = 20 * time.Millisecond // between two rounds of probes; a round is one probe to each neighbour
	// voteDelay is the time from a crash until the first vote reaches the brokers that do not probe the crashed one.
	voteDelay = 50 * time.Millisecond
)

type role struct {
	partition  protocol.TopicPartition
	epoch      int32
	receivedAt time.Time
}

// OnRole records a new role of this broker. The controller sends the matching metadata afterwards, so the broker's metadata cache,
// a.cfg.View, is behind for a moment. Only the newest role is kept: the cache counts as up to date once it shows that role.
func (a *Agent) OnRole(tp protocol.TopicPartition, leaderEpoch int32) {
	a.newestRole.Store(&role{partition: tp, epoch: leaderEpoch, receivedAt: time.Now()})
}

// MetadataWait is for requests that tell clients about leaders. It returns a function that the request must call to wait
// for fresh metadata, or nil if the request can be served at once.
func (a *Agent) MetadataWait() func(context.Context) {
	a.mu.Lock()
	now := a.now()
	isProbing := len(a.probers) > 0 // fail-over is on, and there are other brokers
	anyInDoubt := len(a.machine.InDoubt(now)) > 0
	isSmallCluster := a.machine.WatchesAll()
	isTimeForCheck := a.startOrJoinCheck(now) // only keeps the time; awaitMetadata has the probes sent
	a.mu.Unlock()
	switch {
	case !isProbing:
		return nil
	case anyInDoubt:
		return a.awaitMetadata
	case isSmallCluster && isTimeForCheck:
		return a.awaitMetadata
	case a.hasNewerRole(a.cfg.View.Snapshot()):
		return a.awaitMetadata
	case !isSmallCluster && time.Since(a.cfg.Replicas.LastFetchFailure()) < voteDelay:
		// This broker has just failed to fetch from a leader, which may have crashed. If that leader is no neighbour, this broker
		// learns of the crash from votes.
		return a.awaitVotes
	}
	return nil
}

// Checks are spaced out, to limit the extra probes and the delay in a healthy cluster.
const (
	checkSpacing    = 200 * time.Millisecond
	checkJoinWindow = 5 * time.Millisecond
)

// startOrJoinCheck reports whether a request takes part in a check. If a request starts a check at 0 ms, the requests in the first
// 5 ms join it. Later ones skip it, until a request at 200 ms or after starts the next check. The caller holds a.mu.
func (a *Agent) startOrJoinCheck(now machine.Time) bool {
	if now >= a.lastCheckAt+checkSpacing {
		a.lastCheckAt = now
		return true
	}
	return now < a.lastCheckAt+checkJoinWindow
}

// awaitVotes is used when a fetch from a leader has just failed. It gives the neighbours of that leader time to vote, and
// then waits like awaitMetadata.
func (a *Agent) awaitVotes(ctx context.Context) {
	if err := async.Sleep(ctx, voteDelay); err == nil {
		a.awaitMetadata(ctx)
	}
}

// awaitMetadata first waits while the metadata of this broker or of a neighbour probably names leaders that are about to be
// replaced. A neighbour that does not know its new roles yet would refuse the clients that this broker sends to it. As a second step,
// awaitMetadata waits until the view shows this broker's newest role.
func (a *Agent) awaitMetadata(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxMetadataWait)
	defer cancel()
	for a.roundFindsStale(ctx) { // waits for a round of probes
		if async.Sleep(ctx, roundPause) != nil {
			break
		}
	}
	// After a timeout, the client gets the metadata as it is.
	_, _ = a.cfg.View.Wait(ctx, func(s *cluster.Snapshot) bool { return !a.hasNewerRole(s) })
}

// hasNewerRole reports whether this broker has just got a role that a snapshot does not show yet.
func (a *Agent) hasNewerRole(s *cluster.Snapshot) bool {
	r := a.newestRole.Load()
	if r == nil || time.Since(r.receivedAt) >= maxMetadataWait {
		return false
	}
	p, known := s.Partition(r.partition)
	return known && p.LeaderEpoch < r.epoch
}
