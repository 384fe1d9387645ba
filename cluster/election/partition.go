// Package election chooses the leader, the ISR and the ELR of a partition. [Choose] is the only place that does so. It is a pure
// function: a partition and an event go in, and a decision comes out. docs/design/elections.md has the reasons for its rules, and
// testdata has a scenario for each.
//
// The controller calls it for every change of a partition's state. An elected replica that may have lost records calls it before it
// leads.
//
// Package failover defines links and demoted brokers. Package storage defines logs that are in doubt or set back, and their limits.
// These are the words of elections:
//
//   - The ELR (eligible leader replicas, KIP-966) has the replicas outside the ISR that still have all committed records.
//   - A clean election chooses a replica that has had all committed records. An unclean election chooses any live replica, and gives
//     up the records that it lacks.
//   - A replica is complete if it has all committed records. Of several incomplete ones, the most complete has the most of them.
//   - If a replica in doubt is elected, it waits, and so does its partition: the replica compares its log with the others before it
//     leads.
//   - A replica is trusted if it once acknowledged all committed records, as the members of the ISR and the ELR have. It is intact if
//     it is also not in doubt, and so is certainly complete. A trusted replica vouches if it has suffered nothing worse than a reboot.
//   - A replica is available if it is online, and its broker is not shutting down.
//   - A loss is a range of offsets whose committed records may be gone. The leader covers it with a gap, an empty batch, so that no
//     new record gets these offsets.
//   - Two logs fork if they have different records from some offset on.
package election

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Partition is what the caller of Choose knows about a partition.
type Partition struct {
	State    zkmeta.PartitionState
	Replicas []int32 // in order of preference
	// Replica describes a replica. It is also called for members of the ISR that are not in Replicas.
	Replica      func(id int32) Replica
	LeaderStatus LeaderStatus // of the present leader, State.Leader
	Links        cluster.Links

	MinInSync int  // min.insync.replicas, or 0 if it is unknown
	Unclean   bool // unclean.leader.election.enable

	// Logs describes the logs of the replicas, by broker id, so that an election can compare them. It lacks the replicas that
	// have not responded. It is nil if nobody has asked them.
	Logs map[int32]logend.Log
	// Objection is the log of the follower that has shown that the elected leader's log was set back, or the zero value. It counts
	// even if that follower has not responded since.
	Objection logend.Log
	// WaitLimit is how long an election may wait for replicas: gracchus.leader.election.wait.ms.
	WaitLimit time.Duration
}

// Replica is what the caller of Choose knows about one replica.
type Replica struct {
	Registered bool // its broker is in ZooKeeper
	Online     bool // its broker is registered, and its log directory works
	Stopping   bool // its broker has asked for a controlled shutdown
	Evicted    bool // its broker is not registered, because others have evicted it; its ZooKeeper session still exists
	// The next three are grades of network trouble. Each implies the one before it.
	Demoted     bool // its broker has broken links, and gives up the leaderships that other brokers can take
	Unreachable bool // its broker does not get the controller's requests
	Down        bool // its broker probably serves no client
	// Uninterrupted means that its broker responds, and has not registered again since the ISR was written. The replica
	// therefore cannot have lost records since then.
	Uninterrupted bool
	// RefusesLogQuery means that its broker does not allow or support the request that fills Partition.Logs.
	RefusesLogQuery bool
	// StopsFetching means that its broker is Stopping, and is known to fetch nothing outside of the ISR from now on.
	StopsFetching bool
	// LastBrokerEpoch identifies the last registration of its broker; see zkmeta.Admissions.
	LastBrokerEpoch int64
}

// LeaderStatus is what the controller knows about a partition's leader.
type LeaderStatus int8

const (
	LeaderConfirmed   LeaderStatus = iota // it leads, or has been running since the ISR was written
	LeaderUnconfirmed                     // it has not confirmed to this controller that it leads
	LeaderWaiting                         // it may have lost records, and leads only after comparing its log with the others
)

// available reports whether a replica is online and not about to stop, so that it can become a leader or a follower.
func (p *Partition) available(id int32) bool {
	r := p.Replica(id)
	return r.Online && !r.Stopping
}

func (p *Partition) inISR(id int32) bool { return slices.Contains(p.State.ISR, id) }

// availableInISR reports whether a replica may lead without a comparison of the logs.
func (p *Partition) availableInISR(id int32) bool { return p.available(id) && p.inISR(id) }

// first returns the first of ids for which fits returns true, or zkmeta.NoLeader.
func first(ids []int32, fits func(int32) bool) int32 {
	i := slices.IndexFunc(ids, fits)
	if i < 0 {
		return zkmeta.NoLeader
	}
	return ids[i]
}
