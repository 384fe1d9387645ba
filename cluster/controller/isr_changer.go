package controller

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// isrChanger makes the ISR changes that leaders request with AlterPartition. Only the controller's event loop uses it.
type isrChanger struct {
	*shared
	// sizer says how many changes one call of changeISRs is allowed to make, so that the loop does not block for long. It
	// learns that number from the duration of earlier calls.
	sizer   batchSizer
	waiting []*alterPartitionRequest
}

// isrWrites are valid changes that are written together. The three slices are parallel.
type isrWrites struct {
	changes    []*ISRChange
	partitions []*partition
	results    []*ISRResult
}

// changeISRs makes ISR changes of several leaders with one pipelined write. Each call makes only as many changes as the
// sizer allows. A request with more changes goes to the back of the queue, so that it does not delay other leaders.
//
// If a leader did not wait for a response, a partition may occur twice in one write. The second change then
// succeeds if it is the same as the first, and fails with InvalidUpdateVersion if it is not.
func (x *isrChanger) changeISRs() error {
	allowed := x.sizer.size()
	left := allowed
	begin := time.Now()
	var w isrWrites
	var finished []*alterPartitionRequest
	for left > 0 && len(x.waiting) > 0 {
		r := x.waiting[0]
		x.waiting = x.waiting[1:]
		if !r.term.isActive() {
			continue // the request is from an earlier term as controller; its caller stopped waiting when that term ended
		}
		r.response.err = x.checkBrokerEpoch(r.broker, r.brokerEpoch)
		if r.response.err != nil {
			finished = append(finished, r)
			continue
		}
		left -= x.prepareNextChanges(&w, r, left)
		if r.handled == len(r.changes) {
			finished = append(finished, r)
		} else {
			x.waiting = append(x.waiting, r)
		}
	}
	// writeISRs needs min.insync.replicas to compute the eligible leader replicas of the new states.
	if err := x.readMinInSync(w.partitions); err != nil {
		return err
	}
	if err := x.writeISRs(&w); err != nil {
		return err
	}
	x.sizer.recordStep(allowed-left, begin)
	for _, r := range finished {
		r.done <- r.response
	}
	return nil
}

func (x *isrChanger) checkBrokerEpoch(id int32, epoch int64) error {
	b, live := x.st.brokers[id]
	if !live {
		return fmt.Errorf("the broker is not registered: %w", kerr.StaleBrokerEpoch)
	}
	if b.Epoch != epoch {
		return fmt.Errorf("the request has broker epoch %d, the registration has %d: %w", epoch, b.Epoch, kerr.StaleBrokerEpoch)
	}
	return nil
}

// prepareNextChanges prepares up to limit changes of a request that earlier calls have not handled. It returns their number.
func (x *isrChanger) prepareNextChanges(w *isrWrites, r *alterPartitionRequest, limit int) int {
	if r.response.results == nil {
		r.response.results = make([]ISRResult, len(r.changes))
	}
	n := min(limit, len(r.changes)-r.handled)
	for range n {
		x.prepareISRChange(w, r.broker, &r.changes[r.handled], &r.response.results[r.handled])
		r.handled++
	}
	return n
}

// prepareISRChange checks one change. If the change is refused or has been made already, it sets result. Otherwise it adds
// the change to w, and writeISRs sets result later.
func (x *isrChanger) prepareISRChange(w *isrWrites, sender int32, c *ISRChange, result *ISRResult) {
	p, err := x.st.find(c)
	if err != nil {
		result.Err = err
		return
	}
	if p.state.ControllerEpoch > x.claim.Epoch { // a newer controller than this one has written the state
		result.Err = kerr.NotController
		return
	}
	needsWrite, err := c.check(sender, p.state, p.zkVersion, p.assignment.Replicas, x.st.brokerAvailableWithEpoch)
	if err != nil {
		x.logger.Info("rejected an ISR change", "partition", p.TopicPartition, "broker", sender, "err", err,
			"requested ISR", c.ISR, "requested leader epoch", c.LeaderEpoch, "requested partition epoch", c.PartitionEpoch,
			"current ISR", p.state.ISR, "leader", p.state.Leader,
			"current leader epoch", p.state.LeaderEpoch, "current partition epoch", p.zkVersion)
		result.Err = err
		return
	}
	if !needsWrite {
		result.State = p.state
		result.PartitionEpoch = p.zkVersion
		return
	}
	w.changes = append(w.changes, c)
	w.partitions = append(w.partitions, p)
	w.results = append(w.results, result)
}

// find returns the partition of a change, by the topic's name or id. A partition counts as unknown until its first state is
// stored in ZooKeeper.
func (s *state) find(c *ISRChange) (*partition, error) {
	topic := s.topics[c.Topic]
	if c.Topic == "" {
		topic = s.byID[c.TopicID]
		if topic == nil {
			return nil, kerr.UnknownTopicID
		}
	}
	if topic == nil || topic.partitions[c.Partition] == nil || !topic.partitions[c.Partition].hasStateZnode {
		return nil, kerr.UnknownTopicOrPartition
	}
	return topic.partitions[c.Partition], nil
}

// writeISRs writes ISR changes and sends the new states to all brokers. If a state in
// ZooKeeper has changed, the controller adopts it, and the leader has to try again. A
// write that succeeded, but whose response was lost, counts as successful.
func (x *isrChanger) writeISRs(w *isrWrites) error {
	entries := make([]zkmeta.PartitionEntry, len(w.partitions))
	for i, p := range w.partitions {
		c := w.changes[i]
		// choose computes the partition's state with the proposed ISR.
		next, _ := x.st.choose(p, election.Event{Kind: election.ISRProposed, ISR: c.ISR, Recovering: c.Recovering})
		next.ControllerEpoch = x.claim.Epoch
		entries[i] = zkmeta.PartitionEntry{TopicPartition: p.TopicPartition, State: next, ZkVersion: p.zkVersion}
	}
	written, err := x.fenced.UpdatePartitionStates(x.ctx, entries)
	if err != nil {
		return err
	}
	var b brokerUpdates
	for i, r := range written {
		p, result := w.partitions[i], w.results[i]
		switch {
		case r.Err == nil:
			x.logger.Debug("changed an ISR", "partition", p.TopicPartition, "isr", r.State.ISR, "partition epoch", r.ZkVersion)
			result.State = r.State
			result.PartitionEpoch = r.ZkVersion
		case errors.Is(r.Err, session.ErrBadVersion): // r has the state that ZooKeeper has instead
			result.Err = fmt.Errorf("partition %v: %w", p.TopicPartition, kerr.InvalidUpdateVersion)
		default: // the stored state is not known, so there is nothing to adopt or to send
			result.Err = r.Err
			continue
		}
		x.st.setState(p, r.State, r.ZkVersion)
		b.addState(p)
	}
	b.enqueue(x.st)
	return nil
}
