package replica

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// role says whether this broker leads or follows a partition, in which epoch, and with which log. It is immutable: each change
// replaces the partition's role by a new one. invariants_test.go checks what the fields promise.
type role struct {
	// goneErr is the reason why the partition is not served here: it was deleted, or its directory
	// failed. The other fields have no meaning then.
	goneErr error
	// log is nil until the controller has assigned the partition. Its offsets are always in this order:
	//
	//	log start offset ≤ last stable offset ≤ high watermark ≤ log end offset
	//
	// On a leader they only grow. A follower may lower them, when it truncates or gets a new leader.
	log *commitlog.Log
	// tenure is the latest range of epochs in which only this broker has led. It stays when the broker becomes a follower,
	// because consumers may still send one of those epochs.
	tenure tenure

	// The partition's state, from the controller.

	replicas       []int32
	leader         int32
	leaderEpoch    int32 // −1 until the controller has assigned the partition
	partitionEpoch int32 // version of the partition's state in ZooKeeper
	reassigned     bool  // replicas are being moved to other brokers

	// For a follower.

	adding  bool // this broker gets the partition by a reassignment, and is not in sync when the role begins
	stopped bool // it must not fetch any more

	// For a replica that was elected, but does not lead, because its log may have lost records. It compares its log with those
	// of the other replicas first.

	declined        bool        // it leaves the leadership to another replica
	pendingElection *RoleChange // the change that has elected it; nil in all other roles
	pendingGap      *pendingGap // set if it compares nothing, and only has to append a gap

	// For a leader. Otherwise these fields are zero.

	// isAssignedLeader means that this broker has taken the leadership. It stays true if the broker resigns.
	isAssignedLeader bool
	// leadingSince is the leader epoch since which this broker has led without a break. Everything that it has appended
	// since then is still in its log. leadingSince ≤ leaderEpoch.
	leadingSince int32
	// laterGap is the gap that the election has left to Leadership.ContinueLog, if any.
	laterGap election.Gap
	// epochStart is where the log ended when this leader epoch began. The high watermark is below it until the ISR has fetched.
	epochStart  int64
	isr         []int32 // the last ISR from the controller; includes this broker
	proposedISR []int32 // the ISR that this leader has proposed to the controller, or nil; includes this broker
	followers   *followers
	// resignedEpochRef points to the newest epoch that this broker has given up, for example because its disk hangs. It is a
	// pointer, because the broker can resign while this role is in use.
	resignedEpochRef *atomic.Int32
}

// leads reports whether this broker has taken the leadership, and has not resigned.
func (r *role) leads() bool {
	if r.goneErr != nil || !r.isAssignedLeader {
		return false
	}
	return r.resignedEpochRef == nil || r.leaderEpoch > r.resignedEpochRef.Load()
}

// servesAsLeader reports whether this broker leads, and accepts requests. It accepts none while the end of its log is unknown,
// which is so after the loss of a tiered log (unknown_end.go).
func (r *role) servesAsLeader() bool { return r.leads() && !r.log.Tier.EndUnknown() }

// hasLedSince reports whether this broker leads now, and has led without interruption since the
// given epoch.
func (r *role) hasLedSince(epoch int32) bool {
	return r.leads() && r.leadingSince <= epoch && epoch <= r.leaderEpoch
}

// following reports whether this broker has to replicate the partition from its leader.
func (r *role) following() bool {
	if r.goneErr != nil || r.log == nil || r.stopped {
		return false
	}
	return !r.isAssignedLeader && r.pendingElection == nil && r.leader >= 0
}

// maximalISR is the ISR together with the replicas that a proposal would add. The controller
// may have added them already, without this broker knowing it.
func (r *role) maximalISR() []int32 {
	if len(r.proposedISR) > len(r.isr) { // a proposal either only adds replicas or only removes some
		return r.proposedISR
	}
	return r.isr
}

// minInSync returns min.insync.replicas, or the number of replicas if that is lower.
func (r *role) minInSync() int {
	return min(int(r.log.Config().MinInsyncReplicas), len(r.replicas))
}

// enoughInSync reports whether the ISR satisfies min.insync.replicas.
func (r *role) enoughInSync() bool {
	return enoughInSync(len(r.isr), len(r.replicas), r.log.Config().MinInsyncReplicas)
}

// noRole is shared by all new partitions.
var noRole = &role{leader: -1, leaderEpoch: -1, partitionEpoch: -1}

// goneRole returns the role of a partition that is no longer served here. current is its last role.
func goneRole(current *role, reason error) *role {
	return &role{goneErr: reason, leader: -1, leaderEpoch: current.leaderEpoch}
}
