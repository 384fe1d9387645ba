package health

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/reporter"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file is a part of the check whether this broker can safely stop (Safety). It finds the broker's waiting partitions.
//
// This broker must keep running for a waiting partition even if it is not in the ISR, because the comparison needs all logs at
// the same time.

func partitionOf(w web.Waiting) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: w.Topic, Partition: w.Partition}
}

// findWaiting returns the partitions of this broker that wait, in order. It includes those for which it cannot find that out,
// marked as Unconfirmed. states has the states of this broker's partitions from ZooKeeper.
func (s *Safety) findWaiting(ctx context.Context, states []zkmeta.PartitionEntry) ([]web.Waiting, error) {
	live, _, err := s.Brokers.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	registered := map[int32]bool{}
	for _, b := range live {
		registered[b.ID] = true
	}
	// The elected leader does the comparison, so ask only about the partitions with a live leader. Of the partitions without a
	// leader, s.waitingSinceRestore finds those that wait.
	led := slices.DeleteFunc(slices.Clone(states), func(e zkmeta.PartitionEntry) bool {
		return e.Err != nil || !registered[e.State.Leader]
	})
	logs := s.askInSync(ctx, led)
	found := s.waitingSinceRestore()
	for _, e := range led {
		waits, known := s.awaitsComparison(e, logs[e.TopicPartition])
		if waits || !known {
			found = append(found, web.Waiting{Topic: e.Topic, Partition: e.Partition, Leader: e.State.Leader, Unconfirmed: !known})
		}
	}
	slices.SortFunc(found, func(a, b web.Waiting) int { return partitionOf(a).Compare(partitionOf(b)) })
	return found, nil
}

// askInSync asks the other members of the ISRs about their logs. It leaves out the partitions that this broker leads, because it
// knows itself whether those wait.
func (s *Safety) askInSync(ctx context.Context, states []zkmeta.PartitionEntry) map[protocol.TopicPartition]map[int32]logend.Response {
	asked := map[int32][]protocol.TopicPartition{}
	for _, e := range states {
		for _, id := range e.State.ISR {
			if id != s.BrokerID && e.State.Leader != s.BrokerID {
				asked[id] = append(asked[id], e.TopicPartition)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return logend.AskAll(ctx, s.Peers, peer.ForReports, asked)
}

// awaitsComparison reports whether a partition waits, according to the responses of its ISR. known is false if the responses do not
// tell.
func (s *Safety) awaitsComparison(e zkmeta.PartitionEntry, inSync map[int32]logend.Response) (waits, known bool) {
	if e.State.Leader == s.BrokerID {
		own, err := s.Replicas.DescribeLog(e.TopicPartition)
		return own.Waits, err == nil
	}
	leader, responded := inSync[e.State.Leader]
	switch {
	case responded && leader.Err == nil:
		return leader.Waits, true
	case errors.Is(leader.Err, kerr.TopicAuthorizationFailed):
		// This error means that the leader is a Kafka broker, whose partitions never wait. Only Kafka requires a right on the topic
		// to describe its log. Gracchus accepts the right ClusterAction instead, which brokers have.
		return false, true
	}
	// The leader has given no answer, so judge by the other members of the ISR.
	for _, other := range inSync {
		if other.Err == nil && other.Doubt == replicastatus.NoDoubt {
			return false, true // this member cannot have lost records, and one such log is enough to end a wait
		}
	}
	return false, false
}

// waitingSinceRestore returns the partitions of this broker that have had no leader since a restore, and wait for replicas.
func (s *Safety) waitingSinceRestore() (found []web.Waiting) {
	view := s.View.Snapshot()
	for _, wait := range reporter.RestoredWaits(view) {
		w := web.Waiting{Topic: wait.Topic, Partition: wait.Partition, Leader: wait.Leader}
		p, _ := view.Partition(partitionOf(w))
		if slices.Contains(p.Replicas, s.BrokerID) {
			found = append(found, w)
		}
	}
	return found
}

// addWaiting makes the report unsafe if partitions wait.
func addWaiting(a *web.SafetyReport, waiting []web.Waiting) {
	if len(waiting) == 0 {
		return
	}
	verb := text.Plural(len(waiting), "waits", "wait")
	if slices.ContainsFunc(waiting, func(w web.Waiting) bool { return w.Unconfirmed }) {
		verb = "may wait"
	}
	reason := fmt.Sprintf("%s %s to compare the logs of all replicas (see gracchus doctor)", text.Count(len(waiting), "partition"), verb)
	if !a.Safe { // keep the reason that an earlier check has given
		reason = a.Reason + "; " + reason
	}
	a.Safe = false
	a.Reason = reason
	a.WaitingCount = len(waiting)
	a.Waiting = waiting[:min(len(waiting), maxAtRisk)]
}
