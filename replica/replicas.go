package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage"
)

// Replicas holds the partitions that this broker hosts. Its own methods find partitions, report on them, and run the periodic
// checks. Its parts, such as Roles, do the rest. They get their dependencies in New, and have no pointer back to the Replicas.
type Replicas struct {
	Roles     Roles
	Skips     Skips        // gives up damaged records for an operator
	mover     *mover       // moves partitions to other log directories
	fetchers  *fetcherPool // replicate partitions from their leaders; nil without peers
	elections *elections   // decide whether a replica that may have lost records may lead; nil without peers
	repairs   *repairs
	stepDowns *stepDowns // gives up the leaderships of damaged logs
	tasks     async.Group

	// The parts share these.
	store  *storage.Store
	table  *table
	events events
	shared *shared
}

// New returns Replicas without partitions; the controller assigns them later. It subscribes to
// failures and flushes of the store, so call it before Store.Start.
func New(cfg Config, store *storage.Store, view *cluster.View) (*Replicas, error) {
	if cfg.BrokerID < 0 || cfg.TopicConfig == nil {
		return nil, errors.New("replica: Config needs BrokerID and TopicConfig")
	}
	if cfg.Peers != nil && (cfg.BrokerEpoch == nil || cfg.Replication.LagTimeMax <= 0) {
		return nil, errors.New("replica: with Peers, Config needs BrokerEpoch and Replication")
	}
	cfg.setDefaults()
	s := newShared(cfg, store, view)
	r := &Replicas{store: store, table: newTable(), shared: s}
	if cfg.Peers != nil {
		r.addPeerParts(cfg)
	}
	r.mover = &mover{
		logger:         cfg.Logger,
		rate:           cfg.MoveRate,
		chunksPerPause: cfg.Sizes.TransferSteps,
		table:          r.table,
		shared:         s,
		fetchers:       r.fetchers,
		queues:         map[string][]*storage.Move{},
	}
	r.Roles = Roles{
		shared:    s,
		store:     store,
		table:     r.table,
		events:    &r.events,
		fetchers:  r.fetchers,
		elections: r.elections,
		mover:     r.mover,
		handOvers: handOvers{shared: s, table: r.table, peers: cfg.Peers},
		workers:   cfg.Sizes.Workers,
		logs: logOpener{
			store:         store,
			readConfig:    cfg.TopicConfig,
			refreshConfig: cfg.RefreshTopicConfig,
			topicExisted:  cfg.TopicExisted,
		},
		askForRoles:         cfg.ResendRoles,
		beforeTopicDeletion: cfg.BeforeTopicDeletion,
		logger:              cfg.Logger,
		received:            make(chan struct{}),
	}
	r.addRepairParts(cfg)
	store.Monitor.OnDirFailure(r.Roles.dirFailed)
	store.Monitor.OnStall(r.Roles.onStallOrRecovery)
	store.OnDurable(r.becameDurable)
	return r, nil
}

func newShared(cfg Config, store *storage.Store, view *cluster.View) *shared {
	return &shared{
		broker:         cfg.BrokerID,
		internalTopics: cfg.InternalTopics,
		lagMax:         cfg.Replication.LagTimeMax,
		view:           view,
		doubts:         doubts{store: store},
		throttles:      cfg.Throttles.orUnlimited(),
		guards:         guards{restore: cfg.Restore, lacksTiering: cfg.LacksTiering},
		remoteReader:   cfg.RemoteReader,
		producers:      cfg.Producers,
		recordLosses:   cfg.RecordLosses,
		offsetBounds:   cfg.OffsetBounds,
		storeLostTails: cfg.StoreLostTails,
		isrLog:         isrLog{logger: cfg.Logger},
	}
}

// addPeerParts creates the parts that talk to other brokers.
func (r *Replicas) addPeerParts(cfg Config) {
	s := r.shared
	s.leadershipChecks = newLeadershipChecks(cfg.BrokerID, cfg.Peers)
	s.isrProposals = newISRProposals(cfg.BrokerID, cfg.BrokerEpoch, cfg.Peers, s.view, cfg.Logger)
	r.elections = newElections(cfg, s, r.table, &r.events)
	r.fetchers = newFetcherPool(cfg.BrokerID, cfg.BrokerEpoch, cfg.Replication, cfg.Peers, cfg.Logger)
	r.fetchers.saveLogStarts = r.store.SaveStartOffsets
	r.fetchers.throttles = s.throttles
	r.fetchers.remoteStarter = newRemoteStarter(cfg)
	r.fetchers.sizes = cfg.Sizes
	r.fetchers.sizing.dirs = len(r.store.Directories)
	r.SetFetchers(cfg.Replication.Fetchers)
}

// addRepairParts creates the parts that deal with damaged logs.
func (r *Replicas) addRepairParts(cfg Config) {
	r.repairs = &repairs{
		shared: r.shared, damage: &r.store.Damage, table: r.table, peers: cfg.Peers, logger: cfg.Logger,
		wakeup: make(chan struct{}, 1), turn: budget.NewSlots(1), failed: map[protocol.TopicPartition]*failedRepair{},
	}
	r.Skips = Skips{repairs: r.repairs, tasks: &r.tasks, latest: map[protocol.TopicPartition]replicastatus.Skip{}}
	r.stepDowns = &stepDowns{
		roles: &r.Roles, repairs: r.repairs, wakeup: make(chan struct{}, 1), handled: map[protocol.TopicPartition]time.Time{},
	}
	r.store.Damage.OnFound(func() { async.Signal(r.stepDowns.wakeup) })
}

// Start starts the background work: syncing partitions with flush.messages, repairing damaged logs, replicating the partitions
// that this broker follows, and checking the ISRs of those that it leads.
func (r *Replicas) Start(context.Context) error {
	r.mover.start()
	r.tasks.Go(r.stepDowns.run)
	r.tasks.Go(r.repairs.run)
	if r.fetchers != nil {
		r.fetchers.start()
		r.tasks.Go(r.checkISRs)
		r.tasks.Go(r.watchBrokers)
		r.tasks.Go(r.elections.run)
	}
	return nil
}

// Stop ends the background work. It completes the produces that still wait with
// kerr.NotLeaderForPartition, so that clients try another broker. The partitions stay readable
// until the store closes their logs.
func (r *Replicas) Stop(context.Context) error {
	r.tasks.Stop()
	r.mover.tasks.Stop()
	if r.fetchers != nil {
		r.fetchers.tasks.Stop()
		r.shared.isrProposals.tasks.Stop()
		r.shared.leadershipChecks.tasks.Stop()
	}
	for p := range r.table.all() {
		p.Committer.failWaiters(fmt.Errorf("%v: the broker is stopping: %w", p.tp, kerr.NotLeaderForPartition))
	}
	return nil
}

// becameDurable lets the leaders acknowledge the records that have reached their disk. The waiting fetches come last, so that each
// gets all these records with one response.
func (r *Replicas) becameDurable(partitions []protocol.TopicPartition) {
	var woken Wakeups
	for _, tp := range partitions {
		if p := r.table.get(tp); p != nil && p.roleState.Load().leads() {
			p.Committer.afterSync(&woken)
		}
	}
	woken.Run()
}
