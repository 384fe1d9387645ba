package controller

import (
	"time"
)

// This file does the last step of moves: it stores the new assignments in the topics' znodes. One znode has all partitions of a
// topic. So the partitions wait together in topic.movesToWrite, while their topic waits in mover.topicsToWrite.

func (m *mover) queueZnodeWrite(p *partition) {
	if len(p.topic.movesToWrite) == 0 { // otherwise the topic is queued already
		p.topic.movesToWrite = map[*partition]bool{}
		m.queueTopicForWrite(p.topic)
	}
	p.topic.movesToWrite[p] = true
}

// topicPausePerPartition sets the pause between two writes that end moves in a large topic: 200 ms for 10,000 partitions. Without a
// pause, the whole znode could be written again for each partition that ends its move.
const topicPausePerPartition = 20 * time.Microsecond

// queueTopicForWrite adds a topic to m.topicsToWrite. If the topic is large and was written a moment ago, a timer adds it
// after a pause.
func (m *mover) queueTopicForWrite(topic *topic) {
	if len(topic.partitions) > smallZnodePartitions {
		earliest := topic.movesWrittenAt.Add(time.Duration(len(topic.partitions)) * topicPausePerPartition)
		if wait := time.Until(earliest); wait > 0 {
			// The timer runs on another goroutine, so it passes the topic to the loop, which calls queueAfterPause.
			time.AfterFunc(wait, func() { m.inbox.put(func(e *events) { e.topicsToWrite = append(e.topicsToWrite, topic) }) })
			return
		}
	}
	m.topicsToWrite = append(m.topicsToWrite, topic)
}

func (m *mover) queueAfterPause(topics []*topic) {
	for _, topic := range topics {
		// While the timer ran, the topic may have been deleted, or this broker may have been elected again and reloaded it.
		if m.st.topics[topic.name] == topic {
			m.topicsToWrite = append(m.topicsToWrite, topic)
		}
	}
}

// writeZnodes does the step stepWriteZnode for some of the topics in m.topicsToWrite.
func (m *mover) writeZnodes() error {
	defer m.signalProgress() // wakes the requests that wait for moves
	topics := m.topicsToWrite[:min(len(m.topicsToWrite), m.writeSizer.size())]
	defer m.writeSizer.recordStep(len(topics), time.Now())
	m.topicsToWrite = m.topicsToWrite[len(topics):]
	partitions := m.takeMovesToWrite(topics)
	assignments := newAssignments{}
	for _, p := range partitions {
		if !p.inZnode().Equal(p.assignment) {
			assignments.add(p, p.assignment)
		}
	}
	failed, err := m.writeAssignments(assignments)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		topic.movesWrittenAt = time.Now()
		if len(topic.movesToWrite) > 0 {
			m.queueTopicForWrite(topic)
		}
	}
	for _, p := range partitions {
		if failed[p.Topic] != nil {
			continue // writeAssignments has logged it; the next controller tries again
		}
		m.onZnodeWritten(p)
	}
	return nil
}

// takeMovesToWrite removes and returns the partitions for the next write of each topic. The others stay in topic.movesToWrite.
func (m *mover) takeMovesToWrite(topics []*topic) (partitions []*partition) {
	for _, topic := range topics {
		room := topic.movesPerWrite() // a limit, so that a large topic does not block the event loop for long
		for p := range topic.movesToWrite {
			if room == 0 {
				break
			}
			room--
			delete(topic.movesToWrite, p)
			// The step may have changed since p was queued, for example because the topic is being deleted.
			if step, _ := m.st.nextStep(p); step == stepWriteZnode {
				partitions = append(partitions, p)
			}
		}
	}
	return partitions
}

// onZnodeWritten ends a partition's move if it has reached its target.
//
// A move that has replaced a running one can come here twice. The first time, it has only removed the replicas that the earlier move
// had added. It then takes its steps again, towards its own target.
func (m *mover) onZnodeWritten(p *partition) {
	p.move.assignmentInZnode = p.assignment
	p.move.leaversAreRemoved = false
	p.move.deletingBrokers = nil
	if p.assignment.Reassigning() {
		m.st.queueMove(p)
		return
	}
	m.logger.Info("a partition has moved", "partition", p.TopicPartition, "replicas", p.assignment.Replicas)
	m.st.removeMove(p)
	m.znodeRequests.removeIfFulfilled(p)
}
