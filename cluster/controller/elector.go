package controller

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// elector elects leaders: for partitions that have lost theirs, on request, and to restore the balance. Only the controller's
// event loop uses it.
//
// The ISR of a restored partition is empty, so its election waits until all replicas have reported their logs.
type elector struct {
	*shared
	writer *stateWriter

	// sizer chooses the batch size for the elections of a rebalance (a return to the preferred leaders), and for those that clients
	// request. Partitions whose leaders are gone are not divided into such batches: they get new leaders at once.
	sizer batchSizer
	// queries holds the partitions whose live replicas are being asked for their log ends.
	queries          map[protocol.TopicPartition]bool
	lastLoggedAbsent string         // the brokers that restored partitions wait for, as the last warning has named them
	uncleanLines     loglimit.Limit // limits the rate of log lines about unclean elections

	// rebalanceTimer triggers the next check for leaders that should move back to preferred
	// replicas. It is nil if auto.leader.rebalance.enable is false.
	rebalanceTimer *time.Timer
	rebalanceAt    time.Time
	imbalanced     []*partition // the partitions whose preferred replicas are about to become leaders
}

// electAll elects leaders for partitions, writes the new states and sends them to brokers. If no replica of a partition is
// eligible, its state does not change.
//
// An election outside the ISR needs the log ends of the replicas. If logEnds lacks them, electAll starts a query for them, and is
// called again with the result.
func (e *elector) electAll(why election.Kind, partitions []*partition, logEnds partitionLogs) error {
	if len(partitions) == 0 {
		return nil
	}
	defer e.counts.elections.Since(time.Now())
	allowsUnclean, err := e.uncleanAllowedByTopic(why, partitions)
	if err != nil {
		return err
	}
	if why == election.LeaderOffline {
		partitions = e.withoutAwaitingOperator(partitions) // drops the restored partitions that an operator must decide on
	}
	var needLogEnds []*partition
	absent := map[*partition][]int32{} // the replicas that restored partitions wait for
	outcomes := map[*partition]electionOutcome{}
	decide := func(p *partition) (zkmeta.PartitionState, bool) {
		input := e.st.forElection(p)
		input.Unclean = allowsUnclean[p.Topic]
		input.Logs = logEnds[p.TopicPartition]
		d := election.Choose(input, election.Event{Kind: why})
		switch {
		case d.NeedsLogs:
			needLogEnds = append(needLogEnds, p)
		case len(d.Absent) > 0: // the partition waits for these replicas, and gets no leader yet
			absent[p] = d.Absent
		case d.Decided:
			uncleanIsPermitted := why == election.UncleanRequested || input.Unclean
			outcomes[p] = p.outcomeOf(d.State, uncleanIsPermitted)
		}
		return d.State, d.Decided
	}
	err = e.writer.update(partitions, decide, func(b *brokerUpdates, p *partition) {
		if outcomes[p].countsAsUnclean {
			e.counts.unclean.Inc()
		}
		if outcomes[p].needsWarning {
			e.logUnclean(p, logEnds[p.TopicPartition])
		}
		e.logger.Debug("elected", "partition", p.TopicPartition, "why", why,
			"leader", p.state.Leader, "isr", p.state.ISR, "leader epoch", p.state.LeaderEpoch)
		e.st.resetLeaderStatus(p) // the new leader may have to confirm that it leads
		b.announce(p)
	})
	if err != nil {
		return err
	}
	if n := e.uncleanLines.Suppressed(); n > 0 {
		e.logger.Warn("further partitions have had an unclean election", "count", n)
	}
	e.queryLogs(needLogEnds, logEnds != nil)
	e.awaitReplicas(absent)
	return nil
}

// electionOutcome says how to report an election after its new state has been written.
type electionOutcome struct {
	countsAsUnclean bool // for the metric
	needsWarning    bool // for the log: records may have been given up
}

// outcomeOf judges the election that has resulted in newState. p must still have its old state.
//
// A leader from outside the ISR usually means that records were given up. Restored partitions are the exception: their ISR is empty,
// so every leader comes from outside. They do not count for the metric. And unless unclean elections are permitted, their election
// has waited for all replicas, so no warning is needed either.
func (p *partition) outcomeOf(newState zkmeta.PartitionState, uncleanIsPermitted bool) electionOutcome {
	return electionOutcome{
		countsAsUnclean: newState.Recovering && !slices.Contains(p.state.ISR, newState.Leader) && !p.isRestored(),
		needsWarning:    newState.Recovering && uncleanIsPermitted, // an election outside the ISR sets Recovering
	}
}
