package controller

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kerr"
)

// movesDue reports whether moves can continue now.
func (t *term) movesDue() bool { return !t.st.dueMoves.empty() }

// endsDue reports whether znodes can be written because moves end.
func (t *term) endsDue() bool { return len(t.ending) > 0 }

// continueMoves takes some of the partitions that move, and does the next step of each.
func (t *term) continueMoves() error {
	begin, due := time.Now(), t.st.dueMoves.take(t.paces.moves.next())
	type plan struct {
		step  moveStep
		leave []int32
	}
	plans := make(map[*partition]plan, len(due))
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		step, leave := t.st.nextStep(p)
		plans[p] = plan{step, leave}
		return t.st.stateAfter(p, step, leave)
	}
	err := t.updateStates(due, next, func(b *brokerUpdates, p *partition) {
		switch plans[p].step {
		case moveElects:
			// The other replicas stay until the new leader has confirmed that it leads.
			p.leaderStatus = leaderUnconfirmed
		case moveLeaves:
			left := plans[p].leave
			t.st.replicasLeft(p, left)
			for _, id := range left {
				b.addStop(id, p.TopicPartition, stop{leaderEpoch: p.state.LeaderEpoch, remove: true})
			}
		}
		t.logger.Debug("a partition moves", "partition", p.TopicPartition, "step", plans[p].step, "replicas", p.assignment.Replicas,
			"adding", p.assignment.Adding, "removing", p.assignment.Removing, "leader", p.state.Leader, "isr", p.state.ISR, "leader epoch", p.state.LeaderEpoch)
		b.addLeaderAndISR(t.st, p, p.assignment.Replicas, false)
	})
	if err != nil {
		return err
	}
	t.paces.moves.took(len(due), begin)
	for _, p := range due {
		if plans[p].step == moveEnds {
			t.endSoon(p)
		}
	}
	t.noteProgress()
	return nil
}

// noteProgress wakes requests that wait for moves.
func (t *term) noteProgress() {
	close(t.movesContinued)
	t.movesContinued = make(chan struct{})
}

// writeInterval is the time between two writes of a topic's znode at the end of moves, for each of
// its partitions. The whole znode is written each time, and many partitions may end their moves
// one after the other.
const writeInterval = 20 * time.Microsecond

// endSoon lets the move of a partition end with one of the next writes of the topic's znode.
func (t *term) endSoon(p *partition) {
	if len(p.topic.ending) == 0 {
		p.topic.ending = map[*partition]bool{}
		t.planEnds(p.topic)
	}
	p.topic.ending[p] = true
}

// planEnds plans the next write of a topic's znode at the end of moves.
func (t *term) planEnds(topic *topic) {
	if len(topic.partitions) > smallTopic {
		if wait := time.Until(topic.written.Add(time.Duration(len(topic.partitions)) * writeInterval)); wait > 0 {
			time.AfterFunc(wait, func() { t.c.inbox.put(func(e *events) { e.ending = append(e.ending, topic) }) })
			return
		}
	}
	t.ending = append(t.ending, topic)
}

// resumeEnding lets moves end that had to wait for the next write of their topics' znodes.
func (t *term) resumeEnding(topics []*topic) {
	for _, topic := range topics {
		if t.st.topics[topic.name] == topic { // not deleted, and not of an earlier term
			t.ending = append(t.ending, topic)
		}
	}
}

// endMoves ends moves whose old replicas are deleted: it writes the new assignments. Each call does this
// for some of the topics in t.ending.
func (t *term) endMoves() error {
	defer t.noteProgress()
	topics := t.ending[:min(len(t.ending), t.paces.ends.next())]
	defer t.paces.ends.took(len(topics), time.Now())
	t.ending = t.ending[len(topics):]
	var partitions []*partition
	assignments := newAssignments{}
	for _, topic := range topics {
		left := topic.part()
		for p := range topic.ending {
			if left == 0 {
				break
			}
			left--
			delete(topic.ending, p)
			if step, _ := t.st.nextStep(p); step != moveEnds {
				continue // the partition moves elsewhere now
			}
			partitions = append(partitions, p)
			if !p.move.znode.Equal(p.assignment) {
				assignments.add(p, p.assignment)
			}
		}
	}
	failed, err := t.writeAssignments(assignments)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		topic.written = time.Now()
		if len(topic.ending) > 0 {
			t.planEnds(topic)
		}
	}
	for _, p := range partitions {
		if failed[p.Topic] != nil {
			continue // writeAssignments has logged it; the next controller tries again
		}
		p.move.znode, p.move.leaving = p.assignment, nil
		if !p.assignment.Reassigning() {
			t.logger.Info("a partition has moved", "partition", p.TopicPartition, "replicas", p.assignment.Replicas)
			p.move = nil
			t.oldTools.ended(p)
		}
		t.st.noteMove(p)
	}
	return nil
}

// newAssignments holds assignments that are to be written, by topic and partition number.
type newAssignments map[*topic]map[int32]zkmeta.ReplicaAssignment

func (n newAssignments) add(p *partition, a zkmeta.ReplicaAssignment) {
	if n[p.topic] == nil {
		n[p.topic] = map[int32]zkmeta.ReplicaAssignment{}
	}
	n[p.topic][p.Partition] = a
}

// writeAssignments writes assignments to the topics' znodes. It returns the errors of topics
// whose znodes could not be written.
func (t *term) writeAssignments(assignments newAssignments) (failed map[string]error, err error) {
	topics := make(map[string]*topic, len(assignments))
	for topic := range assignments {
		topics[topic.name] = topic
	}
	names := slices.Sorted(maps.Keys(topics))
	entries := make([]zkmeta.TopicEntry, len(names))
	for i, name := range names {
		entries[i] = topics[name].entry()
	}
	results, err := t.fenced.EditTopics(t.ctx, entries, func(name string, a *zkmeta.TopicAssignment) bool {
		if !a.ID.IsZero() && a.ID != topics[name].id {
			return false // another topic of the same name
		}
		a.ID = topics[name].id
		changed := false
		for number, next := range assignments[topics[name]] {
			changed = changed || !a.Partitions[number].Equal(next)
			a.Partitions[number] = next
		}
		return changed
	})
	if err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, r := range results {
		if r.Err == nil {
			topics[r.Name].znode = zkmeta.TopicEntry{Name: r.Name, ZkVersion: r.ZkVersion, Mzxid: r.Mzxid}
			topics[r.Name].ownWrite = true
			continue
		}
		failed[r.Name] = r.Err
		if !errors.Is(r.Err, kerr.UnknownTopicOrPartition) { // readTopics handles deleted topics
			t.logger.Error("cannot write the replicas of a topic's partitions", "topic", r.Name, "err", r.Err)
		}
	}
	return failed, nil
}

// endMovesOfDeleted ends the moves in topics that are about to be deleted. It writes all replicas, old
// and new, to the topics' znodes. So the next controller knows which ones to delete.
func (t *term) endMovesOfDeleted(topics []*topic) error {
	assignments := newAssignments{}
	for _, topic := range topics {
		for _, p := range topic.partitions {
			t.oldTools.remove(p.TopicPartition)
			if p.move != nil {
				assignments.add(p, p.allReplicas())
			}
		}
	}
	if _, err := t.writeAssignments(assignments); err != nil {
		return err
	}
	for topic, partitions := range assignments {
		for number, a := range partitions {
			p := topic.partitions[number]
			p.assignment, p.move = a, nil
			t.st.noteMove(p)
		}
	}
	return nil
}

// deleteLeftReplicas asks brokers that have registered again to delete replicas that left their
// partitions while the brokers were offline.
func (t *term) deleteLeftReplicas(b *brokerUpdates, brokers []int32) {
	for r := range t.st.undeleted {
		if p, known := t.st.partition(r.TopicPartition); known && slices.Contains(brokers, r.broker) {
			b.addStop(r.broker, r.TopicPartition, stop{leaderEpoch: p.state.LeaderEpoch, remove: true})
		}
	}
}
