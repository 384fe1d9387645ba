package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file applies LeaderAndIsr requests.

// RoleChange is one partition of a LeaderAndIsr request.
type RoleChange struct {
	Partition       protocol.TopicPartition
	TopicID         protocol.TopicID // zero if the request has none
	Leader          int32
	LeaderEpoch     int32
	PartitionEpoch  int32 // version of the partition's state in ZooKeeper
	ControllerEpoch int32 // the epoch of the controller that decided this change
	Replicas, ISR   []int32
	Reassigned      bool    // replicas are being moved to other brokers
	Adding          []int32 // brokers that get the partition by a reassignment
	IsNew           bool    // the partition cannot have been on this broker before
	// Recovering means that an unclean election chose the leader outside of the ISR (KIP-704).
	// Records that this leader lacks are lost.
	Recovering bool
	// Only a controller of Gracchus sends these fields of the partition's state. An election uses them to judge what may be lost.
	Recovery       *zkmeta.Recovery
	EarlierUnclean int32
	Departures     []zkmeta.Departure
}

// Roles makes the changes that the controller and failed disks ask for: it gives partitions their roles,
// stops them and deletes them. Safe for concurrent use.
type Roles struct {
	shared      *shared
	store       *storage.Store
	table       *table
	events      *events
	fetchers    *fetcherPool // may be nil
	elections   *elections   // may be nil
	mover       *mover
	handOvers   handOvers
	logs        logOpener
	workers     int    // how many partitions are changed at a time
	askForRoles func() // asks the controller to send all roles again
	logger      *slog.Logger

	beforeTopicDeletion BeforeTopicDeletion // may be nil

	receivedOnce sync.Once
	received     chan struct{} // closed when the first roles have been applied
	deleting     sync.Map      // has a protocol.TopicPartition as key for each running deletion, which may wait for a hanging disk

	// mu serialises the changes. It is taken before every other lock of this package and of storage. Client
	// requests never take it.
	mu              sync.Mutex
	controllerEpoch int32 // the highest seen
}

// Apply makes this broker leader or follower of partitions, as the controller requests.
//
// If err is not nil, the whole request is rejected, and err wraps kerr.StaleControllerEpoch. Otherwise errs has one entry for each
// change. An entry is nil if the change was applied, or was skipped because it has a newer leader epoch but an older
// partition epoch than the known ones.
//
// The errors in errs wrap the same codes as in Kafka:
//
//   - kerr.KafkaStorageError: the partition's log directory has failed or has no room for a new
//     log, this broker must not serve the log (see guards.checkRole), or it was elected and another replica has more records;
//   - LeaderNotAvailable: this broker was elected, may have lost records and asks the other
//     replicas first (see elections);
//   - InconsistentTopicID: the log here belongs to an earlier topic of the same name;
//   - StaleControllerEpoch: the leader epoch is not newer than the known one;
//   - UnknownTopicOrPartition: this broker is not one of the replicas.
//
// When Apply returns, the subscribers to role changes have been notified, or another goroutine is about to notify them.
func (r *Roles) Apply(ctx context.Context, controllerEpoch int32, changes []RoleChange) (errs []error, err error) {
	if err := r.ObserveController(controllerEpoch); err != nil {
		return nil, err
	}
	r.handOvers.beforeRoles(ctx, changes) // in a planned move, the next leader first replicates the acknowledged records

	configs := r.logs.readConfigsForNewLogs(ctx, changes) // reads ZooKeeper, so take no lock yet
	errs, err = r.applyAll(controllerEpoch, changes, configs)
	if err == nil {
		r.awaitGaps(ctx, changes, errs) // waits briefly for the leaders that must first append a gap
		r.receivedOnce.Do(func() { close(r.received) })
	}
	r.events.deliver()
	r.logs.refreshConfigs(configs) // a configuration may have changed before its new log existed
	return errs, err
}

// applyAll is the part of Apply that holds mu.
func (r *Roles) applyAll(controllerEpoch int32, changes []RoleChange, configs map[string]topicConfig) (errs []error, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkController(controllerEpoch); err != nil { // again, because a newer controller may have sent a request meanwhile
		return nil, err
	}
	r.logs.noteMissing(changes, configs) // if a log should be here but is missing, the new, empty log is in doubt
	// Make the changes in parallel. Every change is made, but Apply does not wait for one whose disk hangs, whether the hang began
	// before the change or during it. Such a change runs in the background, and respondDuringHang supplies its entry in errs.
	errs = partitionChanges{
		n:            len(changes),
		workers:      r.workers,
		do:           func(i int) error { return r.applyRole(&changes[i], configs) },
		hangs:        func(i int, isOverdue bool) bool { return r.changeHangs(changes[i].Partition, isOverdue) },
		timedOut:     func(i int) error { return r.respondDuringHang(&changes[i]) },
		finishedLate: func(i int, err error) { r.onLateChange(changes[i].Partition, err) },
	}.run()
	return errs, nil
}

// Received returns a channel that is closed after the first call of Apply. A
// controller's first request has all partitions that this broker hosts.
func (r *Roles) Received() <-chan struct{} { return r.received }

// ObserveController checks the controller epoch of requests that change no role, such as
// UpdateMetadata. The error wraps kerr.StaleControllerEpoch.
func (r *Roles) ObserveController(epoch int32) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checkController(epoch)
}

// checkController accepts requests of the newest known controller and of newer ones. The caller
// holds r.mu.
func (r *Roles) checkController(epoch int32) error {
	if epoch < r.controllerEpoch {
		return fmt.Errorf("request of controller epoch %d, the newest seen is %d: %w", epoch, r.controllerEpoch, kerr.StaleControllerEpoch)
	}
	r.controllerEpoch = epoch
	return nil
}

// applyRole applies the change of one partition. configs has the configurations of the topics that need a new log.
func (r *Roles) applyRole(c *RoleChange, configs map[string]topicConfig) error {
	if err := r.shared.guards.checkRole(c.Partition); err != nil {
		return err
	}
	p, err := r.findOrAddPartition(c)
	if err != nil {
		return err
	}
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	if err := r.refuseIfStalled(p, c); err != nil { // after a long hang of the disk, other replicas take over
		return err
	}
	if p.roleState.comeBackOnline(c) {
		return nil // a follower whose disk has recovered keeps its role
	}
	// The two results are independent. next is the role that now applies, or nil if it has not changed. err is for the controller.
	next, err := p.swapper().setRole(func(current *role) (*role, error) {
		mirrorTruncation := p.roleState.truncation.Load()
		return r.prepareRole(c, current, mirrorTruncation, configs)
	})
	if err == nil {
		p.roleState.reportedOffline.Store(false)
	}
	if next == nil {
		return err // the role stays as it is
	}
	// If the disk hung during the change, another goroutine may have given up the new leadership already.
	// isAssignedLeader then stays true, but leads returns false.
	resignedMeanwhile := next.isAssignedLeader && !next.leads()
	r.startRole(p, next, c)
	if resignedMeanwhile {
		return errStalled
	}
	return err
}

// findOrAddPartition returns the partition that c changes. It adds no partition whose first role would be refused.
func (r *Roles) findOrAddPartition(c *RoleChange) (*Partition, error) {
	if p := r.table.get(c.Partition); p != nil {
		return p, nil
	}
	if err := r.checkOwner(c.Partition); err != nil {
		return nil, err
	}
	if err := r.logs.checkTopicID(c); err != nil {
		return nil, err
	}
	if !slices.Contains(c.Replicas, r.shared.broker) {
		return nil, notReplica(c)
	}
	return r.table.getOrAdd(c.Partition, func() *Partition { return newPartition(c.Partition, r.shared) }), nil
}

// comeBackOnline clears the mark of a follower that was reported offline while its disk hung, if c repeats the follower's epoch.
// It reports whether it did. A repeated epoch is normally refused as stale. But this follower accepts it, because a response
// without an error tells the controller that the replica works again.
func (s *roleState) comeBackOnline(c *RoleChange) bool {
	current := s.Load()
	if c.LeaderEpoch != current.leaderEpoch || current.isAssignedLeader {
		return false
	}
	wasOffline := s.reportedOffline.Swap(false)
	return wasOffline
}

// startRole starts the work that follows from the partition's new role next. The caller holds the partition's changeMu.
func (r *Roles) startRole(p *Partition, next *role, c *RoleChange) {
	r.fetchers.assign(p, next)
	if next.pendingElection != nil { // this broker was elected, but must first compare its log with the other replicas
		r.elections.add(p, next)
	}
	if c.Recovering && next.pendingElection == nil {
		p.tracker.reportRecovered() // asks the controller to end the state Recovering
	}
	r.events.announce(p.tp, next)
	if next.log == nil {
		return // without a log, there is no move between log directories to resume
	}
	if move, ok := r.store.Mover.Moving(p.tp); ok {
		r.mover.add(move) // the move was under way when the broker stopped
	}
}
