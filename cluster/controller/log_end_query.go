package controller

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// An unclean election loses records. To lose as few as possible, the controller first asks
// the live replicas for their log end offsets. The loop does not wait for the responses. They
// arrive as an event, or the API handler that requested the election waits for them.

// logEndTimeout bounds the query. A replica that does not respond in time is elected only if
// no other has responded.
const logEndTimeout = 2 * time.Second

// logEndQuery lists partitions and the live replicas to ask for their log end offsets.
type logEndQuery struct {
	partitions []protocol.TopicPartition
	replicas   map[protocol.TopicPartition][]int32 // in order of preference
	restored   map[protocol.TopicPartition]bool    // needs the responses of all replicas, see restored.go
}

// newLogEndQuery creates a query for the partitions with more than one live replica.
func (e *elector) newLogEndQuery(partitions []*partition) (q logEndQuery) {
	q.replicas, q.restored = map[protocol.TopicPartition][]int32{}, map[protocol.TopicPartition]bool{}
	for _, p := range partitions {
		if live := filter(p.assignment.Replicas, e.st.onlineReplica(p)); len(live) > 1 {
			q.partitions = append(q.partitions, p.TopicPartition)
			q.replicas[p.TopicPartition] = live
		}
	}
	return q
}

// run asks the replicas. It returns the replica with the most records for each partition
// with a response. A restored partition needs all responses.
func (q logEndQuery) run(ctx context.Context, sender peer.Sender) map[protocol.TopicPartition]int32 {
	byBroker := map[int32][]protocol.TopicPartition{}
	for _, tp := range q.partitions {
		for _, id := range q.replicas[tp] {
			byBroker[id] = append(byBroker[id], tp)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	var mu sync.Mutex
	var running sync.WaitGroup
	responses := map[int32]map[protocol.TopicPartition]logend.Response{}
	for id, partitions := range byBroker {
		running.Go(func() {
			ends, err := logend.Ask(ctx, sender, peer.Target{Broker: id, Purpose: peer.ForReports}, partitions)
			if err != nil {
				return // treat the replica as empty
			}
			mu.Lock()
			defer mu.Unlock()
			responses[id] = ends
		})
	}
	running.Wait()
	mostComplete := map[protocol.TopicPartition]int32{}
	for _, tp := range q.partitions {
		var ids []int32
		var found []logend.End
		for _, id := range q.replicas[tp] {
			if a, responded := responses[id][tp]; responded && a.Err == nil {
				ids, found = append(ids, id), append(found, a.End)
			}
		}
		if best := logend.Best(found); best >= 0 && (!q.restored[tp] || len(found) == len(q.replicas[tp])) {
			mostComplete[tp] = ids[best]
		}
	}
	return mostComplete
}

// logEndResult is the result of a query for elections that the configuration allows.
type logEndResult struct {
	logEndQuery
	mostComplete map[protocol.TopicPartition]int32
}

// queryLogEnds starts a query for the partitions that need an unclean election with more
// than one candidate. It returns the partitions for which an election can be held now.
func (e *elector) queryLogEnds(partitions []*partition, unclean map[string]bool) (left []*partition) {
	var due []*partition
	partitions = e.restoredPartitions(partitions, unclean)
	for _, p := range partitions {
		choice := (unclean[p.Topic] || p.isRestored()) && e.st.uncleanChoices(p) > 1
		switch {
		case !choice || e.queries[p.TopicPartition] == queryDone:
			left = append(left, p)
		case e.queries[p.TopicPartition] == notQueried:
			e.queries[p.TopicPartition] = queryRunning
			due = append(due, p)
		}
	}
	if q := e.newLogEndQuery(due); len(q.partitions) > 0 {
		for _, p := range due {
			q.restored[p.TopicPartition] = p.isRestored() && !unclean[p.Topic]
		}
		e.wg.Go(func() {
			mostComplete := q.run(e.ctx, e.sender)
			e.inbox.put(func(e *events) { e.logEnds = append(e.logEnds, logEndResult{q, mostComplete}) })
		})
	}
	return left
}

// queryState is the state of the log end query for one partition.
type queryState int8

const (
	notQueried queryState = iota
	queryRunning
	queryDone
)

// electMostComplete holds the elections that waited for a query, unless the partition has a
// leader by now.
func (e *elector) electMostComplete(results []logEndResult) error {
	retryRestored := false
	for _, r := range results {
		var partitions []*partition
		for _, tp := range r.partitions {
			if e.queries[tp] != queryRunning {
				continue // the query belongs to an earlier term
			}
			e.queries[tp] = queryDone
			if p, known := e.st.partition(tp); known && p.status == statusOffline {
				if _, responded := r.mostComplete[tp]; r.restored[tp] && !responded {
					retryRestored = true
					continue
				}
				partitions = append(partitions, p)
			}
		}
		err := e.electAll(electOffline, partitions, r.mostComplete)
		for _, tp := range r.partitions {
			delete(e.queries, tp)
		}
		if err != nil {
			return err
		}
	}
	if retryRestored {
		e.electRestoredLater()
	}
	return nil
}
