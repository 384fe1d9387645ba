package api

import (
	"cmp"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/txn"
)

// handlerSet has the handlers of all APIs. The routes in routes.go refer to its fields.
type handlerSet struct {
	versions        *apiVersions
	produce         *produce
	fetch           *fetchRecords
	shareFetch      *shareRecords
	findCoordinator *findCoordinator
	metadata        *metadata
	replicas        *replicaHandlers
	controller      *controllerHandlers
	fromController  *fromController
	topics          *topicHandlers
	groups          *groupHandlers
	streams         *streamsGroupHandlers
	shares          *shareGroupHandlers
	txns            *txnHandlers
	security        *securityHandlers
	configs         *configHandlers
	describer       *describeConfigs
	audit           auditor

	// failover makes requests for metadata wait for the new leaders during a fail-over. It may be nil.
	failover *failover.Agent
	faults   *faults.List

	// These limit how many requests of one API are handled at a time. A route uses one of them as its MaxConcurrent.
	maxComputing int // for requests that mainly compute
	maxWaiting   int // for requests that may wait, such as Metadata for a new topic
}

func newHandlerSet(d *Deps, sessions *fetch.Manager) *handlerSet {
	h := &handlerSet{failover: d.Failover, faults: d.Faults, maxComputing: d.Sizes.SpareCores(), maxWaiting: d.Sizes.WaitingHandlers()}
	h.audit = auditor{d}
	codes := errorCodes{log: d.Logger}
	addRetry := txn.AddRetry{Backoff: d.GroupLimits.AddPartitionsBackoff, Max: d.GroupLimits.AddPartitionsBackoffMax}
	// guard makes sure that a partition belongs to a transaction before the transaction writes to it (KIP-890).
	guard := &txnGuard{verifier: txn.NewVerifier(d.BrokerID, d.Coordinators.Transactions, addRetry), features: d.Features}
	creator := &autoCreator{topics: d.Topics, view: d.View}

	h.buildRecordHandlers(d, codes, sessions, guard)
	h.buildClusterHandlers(d, codes, creator)
	h.buildCoordinatorHandlers(d, codes, creator, guard)
	h.buildAdminHandlers(d, codes)
	return h
}

func (h *handlerSet) buildRecordHandlers(d *Deps, codes errorCodes, sessions *fetch.Manager, guard *txnGuard) {
	evictions := cmp.Or[Evictions](d.Evictions, noEvictions{})
	h.produce = &produce{view: d.View, replicas: d.Replicas, guard: guard, codes: codes, evictions: evictions, faults: d.Faults}
	h.fetch = &fetchRecords{
		view:        d.View,
		settings:    d.Settings,
		replicas:    d.Replicas,
		sessions:    sessions,
		faults:      d.Faults,
		codes:       codes,
		conversions: budget.NewSlots(d.Sizes.Conversions()),
		oldFetches:  budget.NewSlots(sizing.OldFetchesAtOnce),
	}
	h.fetch.clientWork.Limit = d.FetchWorkBytes
	h.fetch.followerWork.Limit = d.FetchWorkBytes
	h.shareFetch = &shareRecords{
		broker:   d.BrokerID,
		shares:   d.Shares,
		faults:   d.Faults,
		replicas: d.Replicas,
		view:     d.View,
		settings: d.Settings,
		codes:    codes,
	}
	h.replicas = &replicaHandlers{replicas: d.Replicas, store: d.Store, topics: d.Topics, codes: codes}
	h.replicas.searches.Limit = d.RemoteSearchBytes
}

func (h *handlerSet) buildClusterHandlers(d *Deps, codes errorCodes, creator *autoCreator) {
	h.versions = &apiVersions{features: d.Features}
	h.metadata = &metadata{
		clusterID:     d.ClusterID,
		view:          d.View,
		cache:         d.MetadataCache,
		settings:      d.Settings,
		creator:       creator,
		audit:         h.audit,
		maxPartitions: maxPagePartitions(d.Settings),
		codes:         codes,
	}
	h.controller = &controllerHandlers{controller: d.Controller, view: d.View, codes: codes}
	h.fromController = &fromController{
		brokerEpoch:  d.BrokerEpoch,
		registered:   d.Registered,
		view:         d.View,
		replicas:     d.Replicas,
		coordinators: d.Coordinators,
		codes:        codes,
		received:     cmp.Or(d.Received, new(Received)),
		busy:         budget.NewSlots(1),
		roleRefusals: refusalLog{log: d.Logger},
		stopRefusals: refusalLog{log: d.Logger},
	}
	h.topics = &topicHandlers{
		controller:     d.Controller,
		topics:         d.Topics,
		settings:       d.Settings,
		view:           d.View,
		fromController: h.fromController,
		codes:          codes,
	}
}

func (h *handlerSet) buildCoordinatorHandlers(d *Deps, codes errorCodes, creator *autoCreator, guard *txnGuard) {
	h.findCoordinator = &findCoordinator{view: d.View, coordinators: d.Coordinators, creator: creator, log: d.Logger}
	h.groups = &groupHandlers{
		groups:     d.Coordinators.Groups,
		shares:     d.Coordinators.ShareGroups,
		view:       d.View,
		replicas:   d.Replicas,
		zookeeper:  d.ZooKeeperOffsets,
		fetchSlots: budget.NewSlots(h.maxComputing),
		codes:      codes,
	}
	h.streams = &streamsGroupHandlers{groups: d.Coordinators.Groups, codes: codes, log: d.Logger,
		creator: &internalTopicCreator{topics: d.Topics, audit: h.audit, log: d.Logger, attempts: map[string]*creationAttempt{}}}
	h.shares = &shareGroupHandlers{
		groups:     d.Coordinators.ShareGroups,
		states:     d.Coordinators.ShareClient,
		view:       d.View,
		endOffsets: d.EndOffsets,
		gaps:       d.Gaps,
		codes:      codes,
	}
	h.txns = &txnHandlers{
		txns:            d.Coordinators.Transactions,
		groups:          d.Coordinators.Groups,
		coordinators:    d.Coordinators,
		findCoordinator: h.findCoordinator,
		guard:           guard,
		settings:        d.Settings,
		view:            d.View,
		replicas:        d.Replicas,
		features:        d.Features,
		ids:             d.ProducerIDs,
		idSlots:         budget.NewSlots(h.maxWaiting),
		markerTimeout:   d.Settings.Broker().RequestTimeout,
		codes:           codes,
		stalled:         newStalledProducers(d.View, d.Settings.Broker().Transactions.MaxTimeout, d.Logger),
		markerWriters:   d.Sizes.MarkerWriters(),
	}
}

func (h *handlerSet) buildAdminHandlers(d *Deps, codes errorCodes) {
	h.security = &securityHandlers{
		acls:       d.ACLs,
		tokens:     d.Tokens,
		users:      d.Users,
		controller: d.Controller,
		catchUp:    d.CatchUp,
		codes:      codes,
	}
	h.configs = &configHandlers{
		brokerID: d.BrokerID,
		view:     d.View,
		topics:   d.Topics,
		brokers:  d.BrokerConfigs,
		groups:   d.GroupConfigs,
		quotas:   d.ClientQuotas,
		shares:   d.Coordinators.ShareGroups,
		catchUp:  d.CatchUp,
		levels:   d.Levels,
		faults:   d.Faults,
		crash:    d.Crash,
		codes:    codes,
	}
	h.describer = &describeConfigs{
		brokerID:               d.BrokerID,
		audit:                  h.audit,
		view:                   d.View,
		settings:               d.Settings,
		topics:                 d.Topics,
		groups:                 d.GroupConfigs,
		groupLimits:            d.GroupLimits,
		levels:                 d.Levels,
		store:                  d.Store,
		codes:                  codes,
		zooKeeperLost:          d.ZooKeeperLost,
		readSlots:              budget.NewSlots(h.maxComputing),
		effective:              d.EffectiveSettings,
		replicas:               d.Replicas,
		relay:                  d.Relay,
		tiering:                d.Tiering,
		shares:                 d.Shares,
		shareGroups:            d.Coordinators.ShareGroups,
		reporter:               d.Reporter,
		ownLogins:              d.OwnLogins,
		identitySlots:          budget.NewSlots(maxIdentityReports),
		controller:             d.Controller,
		deletionSlots:          budget.NewSlots(maxDeletionReports),
		faults:                 d.Faults,
		losses:                 d.Losses,
		countLosses:            d.CountLosses,
		lossSlots:              budget.NewSlots(maxLossReports),
		restoreProblems:        d.RestoreProblems,
		describeRestoredTopics: d.RestoredTopics,
		mirrors:                d.Mirrors,
		mirrorSlots:            budget.NewSlots(maxMirrorReports),
	}
}

// slotUsage returns the usage of the slots with which some handlers limit themselves, in place of Route.MaxConcurrent. All are
// reported under the name "handlers".
func (h *handlerSet) slotUsage() []budget.Usage {
	return []budget.Usage{
		h.groups.fetchSlots.Usage("handlers"),
		h.txns.idSlots.Usage("handlers"),
		h.describer.readSlots.Usage("handlers"),
	}
}
