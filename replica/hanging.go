package replica

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A log directory has stalled if it has completed no pending write for gracchus.log.dir.stall.timeout.ms. A Kafka broker would
// keep leading partitions to which nobody can write. This broker passes its leaderships on:
//
//  1. It asks the controller (ours or Kafka's) to send all roles again, in a LeaderAndIsr request.
//  2. It resigns: it gives up the leader epoch, and acknowledges no append that is under way. It responds with an error.
//  3. The controller marks the replica offline, elects another leader, and removes the replica from the ISR.
//  4. When the disk has recovered, the broker asks for its roles once more, because an offline replica gets none unasked. It
//     responds without errors. The replica then follows, and truncates what the new leader does not have.
//
// If no other live replica of a partition is in sync, this broker keeps the leadership, and its clients wait.

// onStallOrRecovery is called when a log directory stalls (step 1), and when it recovers (step 4). Both times it asks for the roles
// again, if a replica was reported offline or a partition has other replicas. Whether those are in sync is checked when the roles arrive.
func (r *Roles) onStallOrRecovery(_ string, _ bool, partitions []protocol.TopicPartition) {
	for _, tp := range partitions {
		p := r.table.get(tp)
		if p == nil {
			continue
		}
		if p.roleState.reportedOffline.Load() || len(p.roleState.Load().replicas) > 1 {
			r.askForRoles()
			return
		}
	}
}

// refuseIfStalled is called for every role that the controller sends. It returns an error if this broker refuses the role because the
// partition's disk has stalled, now or earlier.
func (r *Roles) refuseIfStalled(p *Partition, c *RoleChange) error {
	current := p.roleState.Load()
	if current.log == nil || current.goneErr != nil { // the partition has no log yet, was deleted, or its directory has failed
		return nil
	}
	if current.log.Disk().Stalled() {
		return r.resignIfReplaceable(p, current, c)
	}
	return r.refuseResignedEpoch(p, current, c)
}

// errStalled is the response to the controller for a replica on a stalled disk that others can
// replace.
var errStalled = fmt.Errorf("the log directory completes no writes: %w", kerr.KafkaStorageError)

// resignIfReplaceable is for a disk that has stalled. If another replica can lead, it resigns and returns an error (step 2).
func (r *Roles) resignIfReplaceable(p *Partition, current *role, c *RoleChange) error {
	if !r.othersInSync(c.ISR) {
		return nil
	}
	p.roleState.reportedOffline.Store(true) // the error below makes the controller mark the replica offline
	wasLeading := current.leads()
	p.swapper().resign(max(c.LeaderEpoch, current.leaderEpoch))
	if wasLeading {
		r.events.add(RoleEvent{Partition: c.Partition, Role: None, Epoch: current.leaderEpoch, Cause: FailedDirectory})
	}
	return fmt.Errorf("%v: %w", c.Partition, errStalled)
}

// refuseResignedEpoch is for a disk that works. It returns an error if the controller still names this broker as the leader of an
// epoch that the broker has given up. That happens if the disk recovers before the controller has elected another leader. The error
// makes the controller do so now.
func (r *Roles) refuseResignedEpoch(p *Partition, current *role, c *RoleChange) error {
	staysLeader := current.isAssignedLeader && c.Leader == r.shared.broker // isAssignedLeader stays true after resigning
	if !staysLeader || c.LeaderEpoch > p.roleState.resignedEpoch.Load() {
		return nil
	}
	// After the error below, the replica counts as offline, and must ask for a role. The disk has recovered already, so
	// onStallOrRecovery will not ask.
	if r.elections != nil { // nil on a broker without connections to other brokers
		r.elections.askForRolesOnceSettled(p, c.LeaderEpoch)
	}
	return fmt.Errorf("%v: leader epoch %d was given up: %w", c.Partition, c.LeaderEpoch, kerr.KafkaStorageError)
}

// hasReplaceableStalledLeader reports whether this broker leads a partition on a stalled disk and another
// live replica is in sync. The caller then asks for the roles again, so that refuseIfStalled runs.
func (r *Roles) hasReplaceableStalledLeader() bool {
	if !r.store.Directories.Stalled() {
		return false
	}
	for p := range r.table.all() {
		role := p.roleState.Load()
		if role.leads() && role.log.Disk().Stalled() && r.othersInSync(role.isr) {
			return true
		}
	}
	return false
}

// othersInSync reports whether the ISR has a live member besides this broker.
func (r *Roles) othersInSync(isr []int32) bool {
	return slices.ContainsFunc(isr, func(id int32) bool { return id != r.shared.broker && r.shared.alive(id) })
}
