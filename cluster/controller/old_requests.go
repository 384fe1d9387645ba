package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// znodeRequests holds the reassignments that tools before Kafka 2.4 request in the znode
// /admin/reassign_partitions. The controller removes partitions from the znode when they have
// moved, or cannot move, and deletes the znode when none is left.
//
// readZnodeRequests queues the requests, startZnodeRequests starts them, and writeZnodeRequests removes the finished ones from the
// znode.
type znodeRequests struct {
	targets       map[protocol.TopicPartition][]int32 // the content of the znode
	queue         []Reassignment                      // requests that were read, but not started yet, in order
	needsWrite    bool
	lastWriteZxid int64     // identifies this controller's last write of the znode, which it need not read again
	pausedUntil   time.Time // the next write waits until then
	timerIsSet    bool      // a timer will wake the loop at pausedUntil
}

// requestsPausePerPartition sets the pause after a write of the znode: a second for 10,000 partitions. A small znode has no pause.
const requestsPausePerPartition = 100 * time.Microsecond

// needsWakeUp reports whether the znode must be written, and no timer will wake the loop for that.
func (z *znodeRequests) needsWakeUp() bool { return z.needsWrite && !z.timerIsSet }

func (m *mover) readZnodeRequests() error {
	// The ignored result says whether the znode exists. If it does not, targets is nil.
	targets, unchanged, _, err := m.zk.Requests.ChangedReassignment(m.ctx, m.znodeRequests.lastWriteZxid, m.watch.reassignments)
	if _, ok := errors.AsType[*zkmeta.MalformedError](err); ok {
		m.logger.Error("cannot parse the request for reassignments in /admin/reassign_partitions; deleting it", "err", err)
		m.znodeRequests = znodeRequests{}
		_, err := m.fenced.SetReassignment(m.ctx, nil)
		return err
	}
	if err != nil {
		return err
	}
	if unchanged { // the znode has what this controller wrote last
		return nil
	}
	m.znodeRequests.adopt(targets)
	return nil
}

// adopt takes over the content of the znode, and queues the requests that are new. The znode may still name a partition that has
// already moved. Such a request is queued too, and ends as soon as it starts.
func (z *znodeRequests) adopt(targets map[protocol.TopicPartition][]int32) {
	for tp, replicas := range targets {
		if known, ok := z.targets[tp]; !ok || !slices.Equal(known, replicas) {
			// The copy must not be nil, even if the list is empty. A nil list would cancel a running reassignment.
			z.queue = append(z.queue, Reassignment{TopicPartition: tp, Replicas: append([]int32{}, replicas...)})
		}
	}
	slices.SortFunc(z.queue, func(a, b Reassignment) int { return a.Compare(b.TopicPartition) })
	z.targets = targets
	z.needsWrite = targets != nil && len(targets) == 0 // the znode exists but names no partition, so the next write deletes it
}

// remove removes a request that was not carried out. The next write of the znode is not delayed, because the next
// controller must not start this request again.
func (z *znodeRequests) remove(tp protocol.TopicPartition) {
	if _, requested := z.targets[tp]; requested {
		delete(z.targets, tp)
		z.needsWrite = true
		z.pausedUntil = time.Time{}
	}
}

// removeIfFulfilled removes a partition's request if the partition now has the requested replicas. The write of the znode may be
// delayed: if the next controller starts this request again, the request ends at once.
func (z *znodeRequests) removeIfFulfilled(p *partition) {
	if target, requested := z.targets[p.TopicPartition]; requested && slices.Equal(target, p.assignment.Replicas) {
		delete(z.targets, p.TopicPartition)
		z.needsWrite = true
	}
}

func (m *mover) startZnodeRequests() error {
	queue := m.znodeRequests.queue
	n := m.nextBatchSize(queue)
	m.znodeRequests.queue = queue[n:]
	due := slices.DeleteFunc(queue[:n:n], func(r Reassignment) bool {
		target, requested := m.znodeRequests.targets[r.TopicPartition]
		return !requested || !slices.Equal(target, r.Replicas) // the request was removed or replaced after it was queued
	})
	errs, err := m.reassign(due, fromZnode)
	if err != nil {
		return err
	}
	for i, r := range due {
		if errs[i] != nil {
			m.logger.Warn("a partition cannot move as an old tool has requested; removing the request",
				"partition", r.TopicPartition, "replicas", r.Replicas, "err", errs[i])
			m.znodeRequests.remove(r.TopicPartition)
		} else if p, known := m.st.partition(r.TopicPartition); known && p.move == nil {
			m.znodeRequests.removeIfFulfilled(p)
		}
	}
	return nil
}

// writeZnodeRequests removes finished requests from the znode. It writes a large znode less often,
// because it writes the whole znode each time.
func (m *mover) writeZnodeRequests() error {
	z := &m.znodeRequests
	if !z.needsWrite {
		return nil
	}
	if wait := time.Until(z.pausedUntil); wait > 0 && len(z.targets) > 0 { // without targets, the znode is deleted at once
		if !z.timerIsSet {
			z.timerIsSet = true
			time.AfterFunc(wait, func() { m.inbox.put(func(e *events) { e.tasks = true }) })
		}
		return nil
	}
	var err error
	z.lastWriteZxid, err = m.fenced.SetReassignment(m.ctx, z.targets)
	z.needsWrite = false
	z.timerIsSet = false
	if len(z.targets) > smallZnodePartitions {
		z.pausedUntil = time.Now().Add(time.Duration(len(z.targets)) * requestsPausePerPartition)
	} else {
		z.pausedUntil = time.Time{}
	}
	return err
}
