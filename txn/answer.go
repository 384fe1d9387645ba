package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Answer answers an inquiry for the partitions of the transaction log that this broker leads. It leaves out those for which it cannot
// speak now. It may read their logs. In this file, p is such a partition, and each of its entries is a transactional id.
func (c *Coordinator) Answer(ctx context.Context, inquiry *Inquiry) *Answer {
	all := &Answer{Synced: inquiry.Sync} // a durable topic has synced all that it has acknowledged
	partitions := c.ids.Partitions()
	q := newQuestions(inquiry, time.Now())
	for _, p := range partitions {
		if p.Loading() && len(q.gaps) > 0 { // the leader needs all answers, and will ask again
			return all
		}
	}
	var mu sync.Mutex
	var answering sync.WaitGroup // each partition waits for its disk and its replicas, and the inquiry has one timeout for all
	for number, p := range partitions {
		answering.Go(func() {
			a, err := c.answerFor(ctx, p, q)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all.Covered = append(all.Covered, number)
			all.HasGap = all.HasGap || p.HasGap()
			all.Verdicts = append(all.Verdicts, a.Verdicts...)
			all.Suspects = append(all.Suspects, a.Suspects...)
		})
	}
	answering.Wait()
	return all
}

// questions are an Inquiry, prepared for look-ups.
type questions struct {
	asked time.Time
	gaps  map[protocol.TopicPartition]PartitionGap
	open  map[int64][]OpenTransaction // by producer id
}

func newQuestions(inquiry *Inquiry, now time.Time) *questions {
	q := &questions{asked: now, gaps: map[protocol.TopicPartition]PartitionGap{}, open: map[int64][]OpenTransaction{}}
	for _, gap := range inquiry.Gaps {
		q.gaps[gap.TP] = gap
	}
	for _, open := range inquiry.Open {
		q.open[open.ProducerID] = append(q.open[open.ProducerID], open)
	}
	return q
}

func (c *Coordinator) answerFor(ctx context.Context, p *partition, q *questions) (a Answer, err error) {
	if p.Loading() {
		return Answer{}, errLoading
	}
	switch {
	case len(q.gaps) > 0:
		a, err = c.answerGaps(ctx, p, q)
	case len(q.open) > 0:
		a = answerOpen(p, q)
	default: // the inquiry only asks whether the log has a gap
		return Answer{}, nil
	}
	if err != nil {
		return Answer{}, err
	}
	// A deposed coordinator lacks the newest transactions, and would have them aborted.
	if err := p.ConfirmLeader(ctx); err != nil {
		return Answer{}, err
	}
	if p.Resigned() { // then the partition has dropped its entries, perhaps before they were read
		return Answer{}, errNotCoordinator
	}
	return a, nil
}

// answerOpen is for transactions in partitions that have lost nothing.
func answerOpen(p *partition, q *questions) (a Answer) {
	for _, e := range p.Entries() {
		t := e.Lock()
		a.Verdicts = append(a.Verdicts, t.judgeOpen(q, p.HasGap())...)
		e.Unlock()
	}
	return a
}

// judgeOpen returns the verdicts on the open transactions of this id's producers. A transaction that the coordinator would never end
// is aborted, if a gap in the transaction log explains it.
func (t *transaction) judgeOpen(q *questions, logHasGap bool) (verdicts []Verdict) {
	list := q.open[t.producerID]
	if t.previousProducerID != t.producerID {
		list = slices.Concat(list, q.open[t.previousProducerID])
	}
	for _, open := range list {
		v := Verdict{OpenTransaction: open, ID: t.id, Outcome: Running, MarkerEpoch: open.Epoch}
		if logHasGap && !t.willEnd(open) {
			v.Outcome = Abort
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

// willEnd reports whether the markers of the present transaction will end an open transaction of a partition.
func (t *transaction) willEnd(open OpenTransaction) bool {
	if open.ProducerID != t.producerID || !t.state.open() || !t.contains(open.TP) {
		return false
	}
	// In version 2, a prepared state already has the epoch of the next transaction.
	if t.state.prepared() && t.version2 && t.epoch != fencingEpoch {
		return open.Epoch < t.epoch
	}
	return open.Epoch <= t.epoch
}

// answerGaps is for partitions with a gap. It first dooms their transactions, so that the log has every commit that can concern them.
func (c *Coordinator) answerGaps(ctx context.Context, p *partition, q *questions) (Answer, error) {
	if err := c.doomAll(ctx, p, q); err != nil {
		return Answer{}, err
	}
	h := newHistory(q)
	if err := p.Reread(ctx, h); err != nil {
		return Answer{}, err
	}
	if err := p.AwaitReplicas(); err != nil { // a decision counts only when it is committed
		return Answer{}, err
	}
	return h.answer(), nil
}

// doomAll dooms the transactions that have a partition with a gap. It starts all writes before it waits, so that they share an fsync.
func (c *Coordinator) doomAll(ctx context.Context, p *partition, q *questions) error {
	var results []chan error
	for _, e := range p.Entries() {
		t := e.Lock()
		r := t.doomRequest(q)
		e.Unlock()
		if r == nil {
			continue
		}
		result := make(chan error, 1)
		results = append(results, result)
		r.respond = func(r InitResult) { result <- r.Err }
		c.dispatch(r)
	}
	for _, result := range results {
		if err := async.Result(ctx, result); err != nil {
			return err
		}
	}
	return nil
}

// doomRequest returns the request that dooms the transaction, or nil if that has no partition with a gap. Such a partition
// refuses transactions until the gap is settled, and ClosedMS says for how long it has done so.
func (t *transaction) doomRequest(q *questions) *request {
	if t.state != Ongoing {
		return nil
	}
	r := &request{op: opDoom, id: t.id}
	for _, tp := range t.partitions {
		if gap, hasGap := q.gaps[tp]; hasGap {
			r.partitions = append(r.partitions, tp)
			r.beganBeforeMS = max(r.beganBeforeMS, q.asked.UnixMilli()-gap.ClosedMS)
		}
	}
	if len(r.partitions) == 0 {
		return nil
	}
	return r
}

// doom makes sure that the open transaction cannot commit, if it may have lost records in the request's partitions. The transaction
// stays open until its producer aborts it or it times out. An abort by the coordinator would fence the producer.
func (t *transaction) doom(now time.Time, r *request, fx *effects) {
	// A transaction that began after the partition had stopped accepting transactions has lost nothing there. The times
	// can be compared only if this broker's clock has set both.
	isLater := t.beganHere && t.startMS > r.beganBeforeMS
	switch {
	case t.pendingTransition != nil:
		t.waitForTransition(now, r, fx)
	case t.state != Ongoing || t.is(mustAbort) || isLater:
		respond(fx, r, nil)
	default:
		to := t.logValue
		to.flags |= mustAbort
		t.transitionTo(now, to, r, fx)
	}
}
