package controller

//lint:file-ignore ST1005 the texts of errors are Kafka's

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file holds the leader elections that clients and tools request.

// ElectionResult is the result for one partition.
type ElectionResult struct {
	Leader      int32 // the new leader; brokers receive the state soon afterwards
	LeaderEpoch int32 // the new leader's epoch; an unclean election can choose the same leader again, if it was a waiting leader
	// Err is nil if a leader was elected. Otherwise it has Kafka's message and wraps
	// kerr.ElectionNotNeeded, kerr.PreferredLeaderNotAvailable,
	// kerr.EligibleLeadersNotAvailable, kerr.InvalidTopicException (the topic is being
	// deleted) or kerr.UnknownTopicOrPartition.
	Err error
}

// ElectLeaders elects leaders on request (KIP-183, KIP-460). If unclean is false, the preferred replica of each partition
// becomes leader if it is in sync. If unclean is true, any live replica may become leader of a partition that has none, or
// whose leader is waiting, whatever the topic's configuration is. There is one result for each partition, in order. The error
// applies to the whole request: kerr.NotController, or the error of ctx. Some leaders may have been elected before the error.
func (c *Controller) ElectLeaders(ctx context.Context, unclean bool, partitions []protocol.TopicPartition) ([]ElectionResult, error) {
	// An unclean election chooses the most complete log, so the replicas are asked for their log ends first. The query runs
	// outside the loop, which must not wait for brokers.
	var logs partitionLogs
	if unclean {
		query, err := runInLoop(ctx, c, func(t *term) (logEndQuery, error) {
			return t.elector.newLogEndQuery(t.elector.needUncleanElection(partitions)), nil
		})
		if err != nil {
			return nil, err
		}
		logs = query.run(ctx, c.sender)
	}
	// Each round elects only some of the leaders, so that the loop can handle other events in between.
	results := make([]ElectionResult, 0, len(partitions))
	for {
		some, err := runInLoop(ctx, c, func(t *term) ([]ElectionResult, error) {
			return t.elector.electLeaders(unclean, partitions[len(results):], logs)
		})
		if err != nil {
			return nil, err
		}
		results = append(results, some...)
		if len(results) == len(partitions) {
			return results, nil
		}
	}
}

func (e *elector) needUncleanElection(requested []protocol.TopicPartition) (partitions []*partition) {
	for _, tp := range requested {
		if p, err := e.partitionToElect(election.UncleanRequested, tp); err == nil {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// electLeaders holds the elections for a batch from the front of partitions, and returns only the results of that batch.
// e.sizer chooses the size of the batch from the time that earlier batches took.
func (e *elector) electLeaders(unclean bool, partitions []protocol.TopicPartition, logs partitionLogs) ([]ElectionResult, error) {
	partitions = partitions[:min(e.sizer.size(), len(partitions))]
	defer e.sizer.recordStep(len(partitions), time.Now())
	why := election.PreferredRequested
	failure := kerr.PreferredLeaderNotAvailable
	strategy := "PreferredReplicaPartitionLeaderElectionStrategy"
	if unclean {
		why = election.UncleanRequested
		failure = kerr.EligibleLeadersNotAvailable
		strategy = "OfflinePartitionLeaderElectionStrategy(true)"
	}
	results := make([]ElectionResult, len(partitions))
	var electing []*partition
	var indexes []int // position in results for each partition in electing
	for i, tp := range partitions {
		p, err := e.partitionToElect(why, tp)
		if err != nil {
			results[i].Err = err
			continue
		}
		electing = append(electing, p)
		indexes = append(indexes, i)
	}
	if err := e.electAll(why, electing, logs); err != nil {
		return nil, err
	}
	for i, p := range electing {
		if e.hasRequiredLeader(why, p) {
			results[indexes[i]] = ElectionResult{Leader: p.state.Leader, LeaderEpoch: p.state.LeaderEpoch}
		} else {
			results[indexes[i]].Err = fmt.Errorf("Failed to elect leader for partition %v under strategy %s: %w",
				p.TopicPartition, strategy, failure)
		}
	}
	return results, nil
}

// These errors are created once, because a request may name 50,000 partitions.
var (
	errUnknownPartition  = fmt.Errorf("The partition does not exist.: %w", kerr.UnknownTopicOrPartition)
	errBeingDeleted      = fmt.Errorf("The topic is being deleted: %w", kerr.InvalidTopicException)
	errElectionNotNeeded = fmt.Errorf("Leader election not needed for topic partition.: %w", kerr.ElectionNotNeeded)
)

// partitionToElect returns the partition if it needs this kind of election, or the reason
// why it does not.
func (e *elector) partitionToElect(why election.Kind, tp protocol.TopicPartition) (*partition, error) {
	p, known := e.st.partition(tp)
	switch {
	case !known:
		return nil, errUnknownPartition
	case p.status == statusDeleting:
		return nil, errBeingDeleted
	case e.hasRequiredLeader(why, p):
		return nil, errElectionNotNeeded
	}
	return p, nil
}

// hasRequiredLeader reports whether a partition already has a leader that this kind of election would choose.
func (e *elector) hasRequiredLeader(why election.Kind, p *partition) bool {
	if !p.hasStateZnode || p.state.Leader == zkmeta.NoLeader {
		return false
	}
	if why == election.PreferredRequested {
		return p.state.Leader == p.preferred()
	}
	return e.st.brokerAvailable(p.state.Leader) && p.leaderStatus != election.LeaderWaiting
}

// electPreferredFromZnode handles a request for preferred leaders in the znode
// /admin/preferred_replica_election, where old tools write it.
func (e *elector) electPreferredFromZnode() error {
	requested, exists, err := e.zk.Requests.PreferredElection(e.ctx, e.watch.preferred)
	if _, ok := errors.AsType[*zkmeta.MalformedError](err); ok {
		e.logger.Error("cannot parse the request for preferred leaders in /admin/preferred_replica_election; deleting it", "err", err)
		return e.fenced.DeletePreferredElection(e.ctx)
	}
	if err != nil {
		return err
	}
	if !exists {
		return nil
	}
	var partitions []*partition
	for _, tp := range requested {
		p, known := e.st.partition(tp)
		if known && p.inUse() && p.state.Leader != p.preferred() {
			partitions = append(partitions, p)
		}
	}
	sortPartitions(partitions)
	var noLogs partitionLogs // only an unclean election needs the log ends
	if err := e.electAll(election.PreferredRequested, partitions, noLogs); err != nil {
		return err
	}
	return e.fenced.DeletePreferredElection(e.ctx)
}
