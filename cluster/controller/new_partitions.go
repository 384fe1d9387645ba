package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// createPartitionStates writes the initial state of the next new partitions. A partition
// without a live replica stays new until a broker with a replica registers.
//
// Each call handles some of them, and the loop handles other events in between. Creating a
// hundred thousand partitions takes long, and elections must not wait for it. Brokers
// receive the states of a topic together, after its last partition was handled.
func (t *term) createPartitionStates() error {
	if !t.creationWaits() {
		return nil
	}
	n := min(len(t.newPartitions), t.paces.created.next())
	defer t.paces.created.took(n, time.Now())
	partitions := slices.DeleteFunc(t.newPartitions[:n:n], func(p *partition) bool {
		known, _ := t.st.partition(p.TopicPartition)
		return p != known || p.status != statusNew // deleted, or no longer new
	})
	t.newPartitions = t.newPartitions[n:]
	var entries []zkmeta.PartitionEntry
	var created []*partition
	for _, p := range partitions {
		first, ok := initialState(p.assignment.Replicas, t.st.onlineReplica(p))
		if !ok {
			t.logger.Warn("a new partition has no live replica; it gets a leader when a broker with a replica registers", "partition", p.TopicPartition, "replicas", p.assignment.Replicas)
			continue
		}
		first.ControllerEpoch = t.claim.Epoch
		entries = append(entries, zkmeta.PartitionEntry{TopicPartition: p.TopicPartition, State: first})
		created = append(created, p)
	}
	results, err := t.fenced.CreatePartitionStates(t.ctx, entries)
	if err != nil {
		return err
	}
	var b brokerUpdates
	var existing []*partition
	for i, r := range results {
		p := created[i]
		switch {
		case r.Err == nil:
			t.st.setState(p, r.State, r.ZkVersion)
			b.addLeaderAndISR(t.st, p, r.State.ISR, true)
		case errors.Is(r.Err, session.ErrNodeExists):
			// An earlier controller wrote this state just before its term ended.
			t.st.setState(p, r.State, r.ZkVersion)
			b.addLeaderAndISR(t.st, p, p.assignment.Replicas, false)
			if p.status == statusOffline {
				existing = append(existing, p)
			}
		default:
			t.logger.Warn("could not write the state of a new partition", "partition", p.TopicPartition, "err", r.Err)
		}
	}
	t.deferPartialTopic(&b)
	b.enqueue(t.st)
	return t.electAll(electOffline, existing)
}

func (t *term) creationWaits() bool { return len(t.newPartitions)+len(t.deferred) > 0 }

// deferPartialTopic removes the states of a topic from b if more partitions of the topic
// are about to be created. It adds the states that earlier calls removed, if their topic is
// complete now.
func (t *term) deferPartialTopic(b *brokerUpdates) {
	nextTopic := ""
	if len(t.newPartitions) > 0 {
		nextTopic = t.newPartitions[0].Topic
	}
	if len(t.deferred) > 0 && t.deferred[0].Topic != nextTopic {
		for _, p := range t.deferred {
			if known, _ := t.st.partition(p.TopicPartition); p == known && p.status != statusDeleting {
				b.addState(t.st, p) // the current state
			}
		}
		t.deferred = nil
	}
	b.states = slices.DeleteFunc(b.states, func(u *partitionUpdate) bool {
		if u.Topic != nextTopic {
			return false
		}
		p, _ := t.st.partition(u.TopicPartition)
		t.deferred = append(t.deferred, p)
		return true
	})
}

// isDeferred returns a function that reports whether a partition's state waits for the rest
// of its topic.
func (t *term) isDeferred() func(*partitionUpdate) bool {
	deferred := make(map[protocol.TopicPartition]bool, len(t.deferred))
	for _, p := range t.deferred {
		deferred[p.TopicPartition] = true
	}
	return func(u *partitionUpdate) bool { return deferred[u.TopicPartition] }
}
