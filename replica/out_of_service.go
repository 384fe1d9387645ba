package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file takes partitions out of service without a request of the controller. It ends this broker's role as their leader or follower.

// dirFailed takes the partitions of a failed log directory out of service. They respond with
// kerr.KafkaStorageError until the broker restarts. Once notified, the controller asks for the state of the partitions a single
// time. So dirFailed changes the roles first, and notifies the controller afterwards.
func (r *Roles) dirFailed(_ string, partitions []protocol.TopicPartition) {
	defer r.events.deliver()
	r.mu.Lock()
	defer r.mu.Unlock()
	// End the roles in parallel. A change can get stuck on the failed disk.
	partitionChanges{
		n:       len(partitions),
		workers: r.workers,
		do:      func(i int) error { r.endRoleAfterDirFailure(partitions[i]); return nil },
		hangs:   func(_ int, isOverdue bool) bool { return isOverdue },
		timedOut: func(i int) error {
			// The role cannot be changed yet. At least give up the leadership, which needs no disk.
			if p := r.table.get(partitions[i]); p != nil {
				p.swapper().resign(p.roleState.Load().leaderEpoch)
			}
			return nil
		},
		finishedLate: func(i int, err error) { r.onLateChange(partitions[i], err) },
	}.run()
	r.askForRoles() // notifies the controller, which sends all roles again and gets the errors in response
}

// endRoleAfterDirFailure ends the role of a partition with kerr.KafkaStorageError. It adds a partition that has no role yet,
// so that it gives this error too.
func (r *Roles) endRoleAfterDirFailure(tp protocol.TopicPartition) {
	p := r.table.getOrAdd(tp, func() *Partition { return newPartition(tp, r.shared) })
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	next, _ := p.swapper().setRole(func(current *role) (*role, error) {
		if errors.Is(current.goneErr, kerr.KafkaStorageError) { // it has failed already, so keep the role
			return nil, nil
		}
		return goneRole(current, kerr.KafkaStorageError), nil
	})
	r.fetchers.assign(p, next)
	if next != nil {
		r.events.announce(tp, next)
	}
}

// Withdraw stops serving and replicating the partitions of a topic, and keeps their logs. Call it when the topic begins to use
// tiered storage while this broker has that turned off (see Config.LacksTiering).
func (r *Roles) Withdraw(topic string) {
	var partitions []protocol.TopicPartition
	defer r.events.deliver()
	r.mu.Lock()
	defer r.mu.Unlock()
	for p := range r.table.all() {
		if p.tp.Topic == topic {
			partitions = append(partitions, p.tp)
		}
	}
	r.endRoles(partitions)
}

// DeleteStrays deletes logs that the cluster's metadata does not know, and that the operator has given up.
func (r *Roles) DeleteStrays(partitions []protocol.TopicPartition) error {
	r.mu.Lock()
	err := errors.Join(r.endRoles(partitions)...)
	r.mu.Unlock()
	r.events.deliver()
	if err != nil {
		return err
	}
	return r.store.Delete(partitions...)
}

// endRoles ends the roles of partitions, and leaves their logs in the store. The caller holds r.mu.
func (r *Roles) endRoles(partitions []protocol.TopicPartition) []error {
	changes := make([]StopChange, len(partitions))
	for i, tp := range partitions {
		changes[i] = StopChange{Partition: tp, LeaderEpoch: noStopEpoch, Delete: true} // here, Delete only ends the role
	}
	return r.stopKeepingLogs(changes)
}
