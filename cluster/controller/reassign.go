package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Reassignment is a request to move one partition to other replicas (KIP-455).
type Reassignment struct {
	protocol.TopicPartition
	// Replicas are the target replicas, the preferred leader first. If they are nil, a
	// reassignment that is in progress is cancelled.
	Replicas []int32
	// KeepFactor refuses target replicas whose number is not the replication factor (KIP-860).
	KeepFactor bool
}

// awaitMovesTimeout bounds the time that Reassign waits for brokers.
const awaitMovesTimeout = 2 * time.Second

// Reassign moves partitions to other replicas, or cancels moves. It writes the requests to ZooKeeper. Then it waits, at most for
// awaitMovesTimeout, until each move is over or has to wait for a replica to catch up. The moves continue after it has returned,
// even under another controller.
//
// The results have the order of requests. An error has Kafka's message and wraps kerr.InvalidReplicaAssignment,
// kerr.UnknownTopicOrPartition (also if the topic is being deleted), kerr.InvalidReplicationFactor, kerr.PolicyViolation or
// kerr.NoReassignmentInProgress. Nothing has changed for that partition then.
//
// The error of the whole request is kerr.NotController or the error of ctx. A part of the request may have been accepted in
// this case, and it is safe to repeat it.
func (c *Controller) Reassign(ctx context.Context, requests []Reassignment) ([]error, error) {
	results := make([]error, len(requests))
	// Sort the requests, so that those of one topic share a write of its znode.
	order := make([]int, len(requests)) // order[k] is the index in requests of sorted[k]
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return requests[a].Compare(requests[b].TopicPartition) })
	sorted := make([]Reassignment, len(requests))
	for k, i := range order {
		sorted[k] = requests[i]
	}
	// Split a large request into batches, so that other events of the loop get their turn in between.
	for handled := 0; handled < len(sorted); {
		rest := sorted[handled:]
		errs, err := runInLoop(ctx, c, func(t *term) ([]error, error) {
			return t.mover.reassign(rest[:t.mover.nextBatchSize(rest)], fromAPI)
		})
		if err != nil {
			return nil, err
		}
		for _, err := range errs { // one for each request of the batch
			results[order[handled]] = err
			handled++
		}
	}
	bounded, cancel := context.WithTimeout(ctx, awaitMovesTimeout)
	defer cancel()
	c.awaitMoves(bounded, sorted)
	return results, nil
}

// nextBatchSize returns how many of the requests form the next batch. They are sorted by topic. requestSizer suggests a number, based
// on how long earlier batches took. But each batch rewrites the whole znodes of its topics. To avoid writing a znode many times, the
// batch takes further requests for its last topic, up to as many as one write of that znode may start (movesPerWrite).
func (m *mover) nextBatchSize(requests []Reassignment) int {
	n := min(m.requestSizer.size(), len(requests))
	if n == 0 {
		return 0
	}
	last := requests[n-1].Topic
	limit := n
	if topic := m.st.topics[last]; topic != nil {
		limit = min(n+topic.movesPerWrite(), len(requests))
	}
	for n < limit && requests[n].Topic == last {
		n++
	}
	return n
}

// awaitMoves returns when each requested move is over, or can only go on after replicas have caught up. It also returns if ctx
// or the term ends.
func (c *Controller) awaitMoves(ctx context.Context, requests []Reassignment) {
	for {
		active := c.activeTerm()
		if active == nil {
			return
		}
		type progress struct {
			settledCount int             // how many requests at the front need not be awaited any more
			nextStepDone <-chan struct{} // closed when some moves have taken their next step
		}
		current, err := runInLoop(ctx, c, func(t *term) (progress, error) {
			return progress{settledCount: t.st.settledMoves(requests), nextStepDone: t.mover.nextStepDone}, nil
		})
		if err != nil || current.settledCount == len(requests) {
			return
		}
		requests = requests[current.settledCount:]
		select {
		case <-current.nextStepDone:
		case <-active.ctx.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// settledMoves counts the requests at the front whose moves are over, or wait for replicas to catch up. It stops at the
// first move that can go on without such a wait.
func (s *state) settledMoves(requests []Reassignment) int {
	for i, r := range requests {
		if p, known := s.partition(r.TopicPartition); known && p.move != nil {
			if step, _ := s.nextStep(p); step != stepWait { // any other value means that the move goes on now or soon
				return i
			}
		}
	}
	return len(requests)
}

// RunningReassignment is a partition with its replicas during a reassignment.
type RunningReassignment struct {
	protocol.TopicPartition
	zkmeta.ReplicaAssignment
}

// Reassignments returns the reassignments that are in progress, sorted by partition. If only is not nil, it returns only
// the reassignments of those partitions. The error is kerr.NotController or the error of ctx.
func (c *Controller) Reassignments(ctx context.Context, only []protocol.TopicPartition) ([]RunningReassignment, error) {
	running, err := runInLoop(ctx, c, func(t *term) (running []RunningReassignment, _ error) {
		add := func(p *partition) {
			// A move is listed until its end has been written to ZooKeeper.
			if p.move != nil && p.move.assignmentInZnode.Reassigning() {
				running = append(running, RunningReassignment{p.TopicPartition, p.move.assignmentInZnode})
			}
		}
		if only == nil {
			for _, p := range t.st.moving {
				add(p)
			}
		}
		for _, tp := range only {
			if p, known := t.st.partition(tp); known {
				add(p)
			}
		}
		return running, nil
	})
	slices.SortFunc(running, func(a, b RunningReassignment) int { return a.Compare(b.TopicPartition) })
	// The caller may have named a partition twice.
	return slices.CompactFunc(running, func(a, b RunningReassignment) bool { return a.TopicPartition == b.TopicPartition }), err
}
