package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// creator gives new partitions their first state. Only the controller's event loop uses it.
type creator struct {
	*shared
	elector *elector

	sizer batchSizer
	queue []*partition // the partitions that wait for their first leader, in order

	// deferred holds partitions that already have a leader, but belong to the same topic as queue[0]. Their states are sent
	// together with the rest of the topic, because brokers must not learn of only a part of a topic.
	deferred []*partition
}

func (c *creator) add(partitions []*partition) { c.queue = append(c.queue, partitions...) }

// createPartitionStates writes the initial state of the next new partitions. A partition
// without a live replica stays new until a broker with a replica registers.
//
// Each call handles a part of the queue, and the event loop handles other events in between. Creating a
// hundred thousand partitions takes long, and elections must not wait for it. Brokers
// receive the states of a topic together, after its last partition was handled.
func (c *creator) createPartitionStates() error {
	if !c.due() {
		return nil
	}
	n := min(len(c.queue), c.sizer.size())
	defer c.sizer.recordStep(n, time.Now())
	partitions := slices.DeleteFunc(c.queue[:n:n], func(p *partition) bool {
		return !c.st.isCurrent(p) || p.status != statusNew
	})
	c.queue = c.queue[n:]
	created, entries := c.firstStates(partitions)
	results, err := c.fenced.CreatePartitionStates(c.ctx, entries)
	if err != nil {
		return err
	}
	var b brokerUpdates
	var offline []*partition // these had a state already, but have no live leader
	for i, r := range results {
		p := created[i]
		switch {
		case r.Err == nil:
			c.st.setState(p, r.State, r.ZkVersion)
			const mayCreateLog = true
			b.addRolesAndState(p, r.State.ISR, mayCreateLog) // the ISR consists of the live replicas
		case errors.Is(r.Err, session.ErrNodeExists):
			// An earlier controller wrote a state just before its term ended, and r.State is that state. The partition is therefore
			// not new, and all its replicas are told, as after an election.
			c.st.setState(p, r.State, r.ZkVersion)
			b.announce(p)
			if p.status == statusOffline {
				offline = append(offline, p)
			}
		default:
			c.logger.Warn("could not write the state of a new partition", "partition", p.TopicPartition, "err", r.Err)
		}
	}
	c.deferPartialTopic(&b)
	b.enqueue(c.st)
	return c.elector.electAll(election.LeaderOffline, offline, nil) // nil: the replicas' log end offsets are not known
}

// firstStates returns the partitions that can get a leader, and the entry to write for each of them.
func (c *creator) firstStates(partitions []*partition) (created []*partition, entries []zkmeta.PartitionEntry) {
	for _, p := range partitions {
		initial, ok := c.st.choose(p, election.Event{Kind: election.Created})
		if !ok {
			c.logger.Warn("a new partition has no live replica; it gets a leader when a broker with a replica registers",
				"partition", p.TopicPartition, "replicas", p.assignment.Replicas)
			continue
		}
		initial.ControllerEpoch = c.claim.Epoch // the epoch in which this controller was elected
		entries = append(entries, zkmeta.PartitionEntry{TopicPartition: p.TopicPartition, State: initial})
		created = append(created, p)
	}
	return created, entries
}

// due reports whether createPartitionStates has work to do.
func (c *creator) due() bool { return len(c.queue)+len(c.deferred) > 0 }

// deferPartialTopic keeps b from sending an UpdateMetadata request with only a part of a topic. If more partitions of a topic
// are about to be created, it moves the topic's states from b to c.deferred. They are added to a later b, with the topic's last part.
// LeaderAndIsr is not deferred.
func (c *creator) deferPartialTopic(b *brokerUpdates) {
	nextTopic := ""
	if len(c.queue) > 0 {
		nextTopic = c.queue[0].Topic
	}
	if len(c.deferred) > 0 && c.deferred[0].Topic != nextTopic { // the deferred topic is complete
		for _, p := range c.deferred {
			if c.st.isCurrent(p) && p.status != statusDeleting {
				b.addState(p) // sends the state that p has now, which may have changed since it was deferred
			}
		}
		c.deferred = nil
	}
	b.states = slices.DeleteFunc(b.states, func(p *partition) bool {
		if p.Topic != nextTopic {
			return false
		}
		c.deferred = append(c.deferred, p)
		return true
	})
}

func (c *creator) withoutDeferred(partitions []*partition) []*partition {
	deferred := c.deferredSet()
	return slices.DeleteFunc(partitions, func(p *partition) bool { return deferred[p] })
}

func (c *creator) deferredSet() map[*partition]bool {
	deferred := make(map[*partition]bool, len(c.deferred))
	for _, p := range c.deferred {
		deferred[p] = true
	}
	return deferred
}
