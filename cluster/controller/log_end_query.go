package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// An election outside the ISR chooses the most complete log, so the controller first asks the live replicas for their log ends.
//
// The loop must not wait for the responses. For an automatic election, queryLogs runs the query in the background, and the loop
// later passes the results to electMostComplete. For an election that a client requests, the API handler runs the query itself.

const logEndTimeout = 2 * time.Second

// logEndBackoff is the pause before an election asks again. A broker that has just started describes its logs only when it has
// its roles.
const logEndBackoff = time.Second

// logEndQuery lists the partitions about which each broker is asked.
type logEndQuery map[int32][]protocol.TopicPartition

// partitionLogs has an entry for each partition of a query, with the log ends of the replicas that have responded.
type partitionLogs map[protocol.TopicPartition]map[int32]logend.Log

// newLogEndQuery creates a query for the partitions with more than one live replica. With fewer, there is nothing to compare.
// But a member of the ELR is asked even if it is alone, because its election depends on whether it has rebooted.
func (e *elector) newLogEndQuery(partitions []*partition) logEndQuery {
	q := logEndQuery{}
	for _, p := range partitions {
		live := lists.Filter(p.assignment.Replicas, e.st.onlineReplica(p))
		if len(live) < 2 && len(p.state.ELR) == 0 {
			continue
		}
		for _, id := range live {
			q[id] = append(q[id], p.TopicPartition)
		}
	}
	return q
}

// run asks the replicas, and waits for their responses. A partition gets an entry even if no replica responds, so that its
// election goes on.
func (q logEndQuery) run(ctx context.Context, sender peer.Sender) partitionLogs {
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	responses := logend.AskAll(ctx, sender, peer.ForReports, q)
	logs := partitionLogs{}
	for id, partitions := range q {
		for _, tp := range partitions {
			if logs[tp] == nil {
				logs[tp] = map[int32]logend.Log{}
			}
			response, responded := responses[tp][id]
			if responded && response.Err == nil {
				logs[tp][id] = response.Log
			}
		}
	}
	return logs
}

// queryLogs starts a query in the background. It skips the partitions in e.queries, for which a query is running already.
// Each partition has at least two live replicas, because an election asks for logs only then. So each gets an entry in the result.
func (e *elector) queryLogs(partitions []*partition, isRepeat bool) {
	partitions = slices.DeleteFunc(partitions, func(p *partition) bool { return e.queries[p.TopicPartition] })
	if len(partitions) == 0 {
		return
	}
	for _, p := range partitions {
		e.queries[p.TopicPartition] = true
	}
	q := e.newLogEndQuery(partitions)
	e.wg.Go(func() {
		if isRepeat {
			async.Sleep(e.ctx, logEndBackoff)
		}
		logs := q.run(e.ctx, e.sender)
		e.inbox.put(func(ev *events) { ev.logEnds = append(ev.logEnds, logs) })
	})
}

// electMostComplete elects the leaders of the partitions that have waited for a query. It skips those that have got a leader
// meanwhile.
func (e *elector) electMostComplete(results []partitionLogs) error {
	for _, logs := range results {
		var partitions []*partition
		for tp := range logs {
			if !e.queries[tp] {
				continue // the query is from an earlier term of this broker as the controller
			}
			delete(e.queries, tp)
			p, known := e.st.partition(tp)
			if known && p.status == statusOffline {
				partitions = append(partitions, p)
			}
		}
		sortPartitions(partitions)
		if err := e.electAll(election.LeaderOffline, partitions, logs); err != nil {
			return err
		}
	}
	return nil
}
