package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A producer is "durable" from its first write to a topic with flush.messages=1. The internal topics then keep its transactions as
// safe as that topic does. A commit takes these steps, each on all in-sync replicas:
//
//  1. The partitions of __consumer_offsets sync the offsets that it commits.
//  2. The transaction log syncs PrepareCommit. Then the producer gets its response.
//  3. The partitions write their markers, and those of __consumer_offsets sync them.
//  4. The transaction log gets CompleteCommit. If that is lost, the markers are written again. The next transaction syncs it.

// FlushedTopics knows which topics have flush.messages=1. It is safe for concurrent use.
type FlushedTopics interface {
	// Cached never blocks.
	Cached(topic string) (isFlushed, isKnown bool)
	// Read may block for a short time. In doubt, it returns true.
	Read(ctx context.Context, topic string) (isFlushed bool)
}

// dispatchAdd finds out whether a request adds a topic with flush.messages=1, and dispatches it.
func (c *Coordinator) dispatchAdd(r *request) {
	var unknown []string
	for i, tp := range r.partitions {
		if c.flushedTopics == nil || i > 0 && r.partitions[i-1].Topic == tp.Topic {
			continue
		}
		isFlushed, isKnown := c.flushedTopics.Cached(tp.Topic)
		r.durable = r.durable || isFlushed
		if !isKnown {
			unknown = append(unknown, tp.Topic)
		}
	}
	if r.durable || len(unknown) == 0 {
		c.dispatch(r)
		return
	}
	p, err := c.ids.Partition(r.id)
	if err == nil {
		err = p.Go(func(ctx context.Context) {
			r.durable = slices.ContainsFunc(unknown, func(topic string) bool { return c.flushedTopics.Read(ctx, topic) })
			c.dispatch(r)
		})
	}
	if err != nil {
		r.refuse(err)
	}
}

// mustSync reports whether the record of a new state must survive a power failure. A busy producer of ordinary topics has no
// such record.
func (t *transaction) mustSync(to *logValue) bool {
	switch {
	case to.state == Empty, to.producerID != t.producerID, to.version2 && to.nextID != NoProducerID:
		return true // so the log knows each transactional id and its producer, and a fenced producer stays fenced
	case to.is(mustAbort):
		return true // the partition with the gap does not ask again
	case t.state == Empty, to.updateMS-t.updateMS > syncAfterIdle.Milliseconds():
		return true // so a power failure does not make idle producers outdated
	}
	return to.is(durable) && to.state.open()
}

// offsetsPartitions returns the transaction's partitions of __consumer_offsets.
func (v *logValue) offsetsPartitions() (list []protocol.TopicPartition) {
	for _, tp := range v.partitions {
		if tp.Topic == protocol.ConsumerOffsetsTopic {
			list = append(list, tp)
		}
	}
	return list
}

// mustSyncOffsets reports whether an EndTxn request still needs step 1.
func (t *transaction) mustSyncOffsets(r *request) bool {
	return r.commit && t.state == Ongoing && t.is(durable) && !r.offsetsSynced && len(t.offsetsPartitions()) > 0
}

// offsetsSync is a commit that waits for step 1.
type offsetsSync struct {
	request    *request
	partitions []protocol.TopicPartition
}

// maxSyncWait is how long a commit waits for step 1. Then the producer repeats its request.
const maxSyncWait = 5 * time.Second

// withSyncedOffsets carries out step 1 in the background, and dispatches the request again.
func (c *Coordinator) withSyncedOffsets(p *partition, s *offsetsSync) {
	err := p.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, maxSyncWait)
		defer cancel()
		if err := c.markers.syncAll(ctx, s.partitions); err != nil {
			s.request.refuse(errNotAvailable)
			return
		}
		s.request.offsetsSynced = true
		c.dispatch(s.request)
	})
	if err != nil {
		s.request.refuse(err)
	}
}

// completeWhenSynced finishes step 3 in the background. If the leadership ends first, the next coordinator does that.
func (m *markerSender) completeWhenSynced(e *txnEntry, partitions []protocol.TopicPartition) {
	_ = e.Partition.Go(func(ctx context.Context) {
		if err := m.syncAll(ctx, partitions); err == nil {
			markersWritten(e)
		}
	})
}

// syncAll makes the in-sync replicas of partitions sync their logs. It tries until ctx ends.
func (m *markerSender) syncAll(ctx context.Context, partitions []protocol.TopicPartition) error {
	for _, tp := range partitions {
		for m.syncOnce(ctx, tp) != nil {
			if err := async.Sleep(ctx, markerRetry); err != nil {
				return err
			}
		}
	}
	return nil
}

// syncWait is a transaction that waits for the sync of a partition. Those that wait for the same broker share a request.
type syncWait struct {
	tp     protocol.TopicPartition
	result chan error
}

var errNotSynced = errors.New("the partition was not synced")

func (m *markerSender) syncOnce(ctx context.Context, tp protocol.TopicPartition) error {
	p, known := m.view.Snapshot().Partition(tp)
	w := syncWait{tp: tp, result: make(chan error, 1)}
	if !known || p.Leader < 0 || !m.syncs.Add(p.Leader, w) {
		return errNotSynced
	}
	return async.Result(ctx, w.result)
}

func (m *markerSender) sendSyncs(ctx context.Context, to peer.Target, batch []syncWait) {
	var inquiry Inquiry
	for _, w := range batch {
		inquiry.Sync = append(inquiry.Sync, w.tp)
	}
	inquiry.Sync = sorted(inquiry.Sync)
	answer, understood, err := m.inquire(ctx, to, &inquiry)
	for _, w := range batch {
		result := err
		// A broker that does not understand the request never will, so the transaction goes on without the sync.
		if understood && !slices.Contains(answer.Synced, w.tp) {
			result = errNotSynced
		}
		w.result <- result
	}
}
