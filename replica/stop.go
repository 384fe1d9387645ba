package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file applies StopReplica requests. A stopped follower keeps its role, and only stops fetching. In a deletion, the replica's
// role as leader or follower ends, so that the partition refuses requests. Then its log is deleted.

// Special leader epochs in StopReplica requests.
const (
	epochDuringDelete int32 = -2 // the topic is being deleted
	noStopEpoch       int32 = -1 // the request's version has no epochs
)

// StopChange is one partition of a StopReplica request.
type StopChange struct {
	Partition   protocol.TopicPartition
	LeaderEpoch int32
	Delete      bool
}

// StopReplicas stops replicas and deletes them if requested. err rejects the whole request and
// wraps kerr.StaleControllerEpoch. Otherwise errs has one entry for each change. An entry is nil also
// if there was nothing to delete. Errors wrap kerr.FencedLeaderEpoch if the request is older
// than the role, InconsistentTopicID if the log belongs to another topic, or KafkaStorageError.
func (r *Roles) StopReplicas(ctx context.Context, controllerEpoch int32, changes []StopChange) (errs []error, err error) {
	if err := r.ObserveController(controllerEpoch); err != nil {
		return nil, err
	}
	// If a reassignment deletes a replica that still leads, first wait briefly for the in-sync replicas. One of them is the next leader.
	r.handOvers.beforeDeletions(ctx, changes)
	// Tiered storage must learn of a deleted topic before its logs go. That writes to ZooKeeper, so take no lock yet.
	announceErrs := r.announceDeletions(ctx, changes)
	defer r.events.deliver()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkController(controllerEpoch); err != nil { // again, because a newer controller may have come meanwhile
		return nil, err
	}
	errs = make([]error, len(changes))
	var stops requestPart
	deletions := deletionsByDir{}
	for i, c := range changes {
		// The role of a stray log (guard.go) may end, but only the operator may delete the log.
		keepsLog := !c.Delete || r.shared.guards.isStray(c.Partition)
		switch {
		case keepsLog:
			stops.add(i, c)
		case announceErrs[c.Partition.Topic] != nil:
			errs[i] = announceErrs[c.Partition.Topic]
		default:
			errs[i] = r.planDeletion(deletions, i, c)
		}
	}
	stops.storeResults(errs, r.stopKeepingLogs(stops.changes))
	r.deleteInAllDirs(slices.Collect(maps.Values(deletions)), errs)
	return errs, nil
}

// requestPart has those changes of a StopReplica request that are made together.
type requestPart struct {
	changes []StopChange
	indexes []int // the position of each change in the request
}

func (p *requestPart) add(index int, c StopChange) {
	p.changes = append(p.changes, c)
	p.indexes = append(p.indexes, index)
}

// storeResults copies the result of each change to its position in requestErrs.
func (p *requestPart) storeResults(requestErrs, results []error) {
	for i, index := range p.indexes {
		requestErrs[index] = results[i]
	}
}

// stopKeepingLogs stops replicas or ends their roles, and keeps their logs. It returns an error for each change. A change
// whose disk hangs gets no error, and is finished in the background.
func (r *Roles) stopKeepingLogs(changes []StopChange) []error {
	return partitionChanges{
		n:            len(changes),
		workers:      r.workers,
		do:           func(i int) error { return r.stopOrEndRole(changes[i]) },
		hangs:        func(i int, isOverdue bool) bool { return r.changeHangs(changes[i].Partition, isOverdue) },
		timedOut:     func(int) error { return nil },
		finishedLate: func(i int, err error) { r.onLateChange(changes[i].Partition, err) },
	}.run()
}

// stopOrEndRole changes the role of one partition, and does not touch its log. With c.Delete the role ends. Without it, a
// follower stops fetching, and any other role stays as it is.
func (r *Roles) stopOrEndRole(c StopChange) error {
	p := r.table.get(c.Partition)
	if p == nil {
		return nil // its files may still exist, from before a restart
	}
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	next, err := p.swapper().setRole(c.nextRole)
	r.fetchers.assign(p, next) // stops the fetching if there is a new role
	if next != nil && c.Delete {
		r.table.remove(c.Partition)
		r.shared.topics.leave(c.Partition.Topic)
		r.events.add(RoleEvent{Partition: c.Partition, Role: None, Epoch: next.leaderEpoch, Cause: Deleted})
	}
	return err
}

// nextRole returns the role that replaces current, or nil if current stays.
func (c StopChange) nextRole(current *role) (*role, error) {
	if current.goneErr != nil { // the role has ended already
		return nil, current.goneError(c.Partition)
	}
	hasEpoch := c.LeaderEpoch != epochDuringDelete && c.LeaderEpoch != noStopEpoch
	if hasEpoch && c.LeaderEpoch < current.leaderEpoch {
		return nil, fmt.Errorf("stop %v: the request has leader epoch %d, the partition has %d: %w",
			c.Partition, c.LeaderEpoch, current.leaderEpoch, kerr.FencedLeaderEpoch)
	}
	if c.Delete {
		return goneRole(current, kerr.UnknownTopicOrPartition), nil
	}
	if !current.following() {
		return nil, nil
	}
	stopped := *current
	stopped.stopped = true
	return &stopped, nil
}
