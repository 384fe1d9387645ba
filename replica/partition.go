package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// NoEpoch means that a request carries no leader epoch. The epochs are not compared then.
const NoEpoch int32 = -1

// Partition is one partition that this broker has a replica of. After its deletion, all methods
// of a Partition that was looked up earlier return errors.
//
// The methods of Partition serve the requests of clients. All other work is done by its "parts", which are its
// roleSwapper and the fields from roleState to replicator. A part has pointers to the parts that it needs, but none to the Partition.
// New work that has state of its own belongs in a new part.
//
// Concurrency: any goroutine may call the methods of a partition and its parts. roleState has the locks.
type Partition struct {
	tp       protocol.TopicPartition
	shared   *shared
	traffic  *traffic // the counters of the topic
	internal bool     // the topic belongs to a coordinator

	roleState  roleState
	watchers   watchers
	Committer  Committer       // moves a leader's high watermark, and completes the produces that wait for it
	tracker    followerTracker // knows a leader's followers, and changes the ISR
	replicator replicator      // changes a follower's log

	fetcher *fetcher         // nil unless this broker is a follower; guarded by fetcherPool.mu
	upheld  upheldObjections // the objections of followers that have ended a leadership of this broker

	gapList atomic.Pointer[gapList] // the last result of Replicas.Gaps, or nil
	misses  atomic.Pointer[[]miss]  // the latest fetches of deleted records, or nil; replaced, and never changed in place
}

// shared is what all partitions of a broker have in common.
type shared struct {
	broker           int32
	lagMax           time.Duration // replica.lag.time.max.ms
	internalTopics   []string
	view             *cluster.View
	doubts           doubts            // the logs that may have lost acknowledged records, for example in a power failure
	expected         expectedFollowers // the in-sync followers that have not fetched from this new leader yet
	unsettled        unsettled         // the led partitions whose ISR and high watermark need periodic checks
	isrProposals     *isrProposals     // sends AlterPartition requests to the controller
	throttles        Throttles
	guards           guards            // decide which logs must not be served
	leadershipChecks *leadershipChecks // asks followers whether they know a newer leader; nil without connections to brokers
	appendChecks     []AppendCheck     // run for each batch of a client
	remoteReader     RemoteReader      // nil without tiering
	stopping         atomic.Bool       // the broker is about to hand over all its leaderships

	// These are Config.RecordLosses and Config.StoreLostTails.
	recordLosses, storeLostTails func(context.Context, []replicastatus.Loss) error
	offsetBounds                 func(context.Context, int32) (*replicastatus.OffsetBounds, error) // Config.OffsetBounds

	// Statistics since the start of the broker.
	topics                      topics
	producers                   *pacing.Producers
	refusals                    refusals        // records that were refused because of their content
	replicatedIn, replicatedOut metrics.Counter // bytes
	isrCounters                 isrCounters
	isrLog                      isrLog
}

// alive reports whether a broker is registered, as far as this one knows.
func (s *shared) alive(id int32) bool {
	_, ok := s.view.Snapshot().Broker(id)
	return ok
}

// newPartition returns a partition without a role. Each part points only to parts that are set up before it.
func newPartition(tp protocol.TopicPartition, s *shared) *Partition {
	p := &Partition{tp: tp, shared: s, internal: slices.Contains(s.internalTopics, tp.Topic), traffic: s.topics.join(tp.Topic)}
	p.roleState.tp = tp
	p.roleState.Store(noRole)
	p.roleState.resignedEpoch.Store(-1)
	p.Committer = Committer{shared: s, roleState: &p.roleState, watchers: &p.watchers}
	p.tracker = followerTracker{shared: s, roleState: &p.roleState, watchers: &p.watchers, committer: &p.Committer}
	p.replicator = replicator{shared: s, roleState: &p.roleState, watchers: &p.watchers, committer: &p.Committer}
	return p
}

// TopicPartition returns the partition's name.
func (p *Partition) TopicPartition() protocol.TopicPartition { return p.tp }

// TopicID returns the topic's id, or zero if it is not known.
func (p *Partition) TopicID() protocol.TopicID {
	if log := p.roleState.Load().log; log != nil {
		return log.Metadata.TopicID()
	}
	return protocol.TopicID{}
}

// Leader returns the leader's broker id (−1 if it is unknown) and the leader epoch.
func (p *Partition) Leader() (broker, epoch int32) {
	r := p.roleState.Load()
	return r.leader, r.leaderEpoch
}

// Leads reports whether this broker leads the partition, and in which epoch.
func (p *Partition) Leads() (epoch int32, leads bool) {
	r := p.roleState.Load()
	return r.leaderEpoch, r.leads()
}

// Log returns the partition's log, whatever the role is. DescribeProducers and the loading of
// coordinators use it. It returns an error if the partition is gone or has no role yet.
func (p *Partition) Log() (*commitlog.Log, error) {
	r := p.roleState.Load()
	if err := r.checkReplica(p.tp, NoEpoch); err != nil {
		return nil, err
	}
	return r.log, nil
}

// HasInSyncFollowers reports whether a produce with acks=all must wait for another broker.
func (p *Partition) HasInSyncFollowers() bool { return len(p.roleState.Load().maximalISR()) > 1 }

// MinInSync returns how many replicas of the partition must be in sync, so that producers with acks=all
// can write: min.insync.replicas, or all replicas if there are fewer. It is 0 if the partition has no
// role here.
func (p *Partition) MinInSync() int {
	r := p.roleState.Load()
	if r.log == nil {
		return 0
	}
	return r.minInSync()
}
