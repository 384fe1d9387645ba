package mirror

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// The Manager has a value of the type leader for each mirrored partition that this broker leads. This file creates and removes
// these values, and starts their jobs: to copy from the source cluster, to end the copy, or to truncate the log.

// TopicChanged must be called after a topic has got a new configuration.
func (m *Manager) TopicChanged(topic string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.mirrors) == 0 && m.leaders[topic] == nil {
		return
	}
	m.updateTopic(topic)
	for _, active := range m.mirrors {
		active.promoter.check(topic)
	}
}

// updateTopic updates all partitions of a topic. The caller holds mu.
func (m *Manager) updateTopic(topic string) {
	// Two lists are needed. m.leaders lacks the partitions that have no work yet. Replicas.OfTopic uses the broker's metadata cache,
	// which may lack the newest partitions. A partition in both lists is updated twice, which does no harm.
	for partition := range m.leaders[topic] {
		m.update(protocol.TopicPartition{Topic: topic, Partition: partition})
	}
	for tp := range m.cfg.Replicas.OfTopic(topic) {
		m.update(tp)
	}
}

// update starts or ends the work for a partition. The caller holds mu.
func (m *Manager) update(tp protocol.TopicPartition) {
	m.updates.Add(1)
	leadership, topicCfg := m.cfg.Replicas.Leading(tp)
	if topicCfg == nil { // this broker does not lead the partition
		m.removeLeader(tp)
		return
	}
	state := mirrorconfig.State(topicCfg.MirrorState)
	// A leader serves one leadership. It also becomes obsolete if it has stopped copying, and the topic's state needs another job.
	l := m.leaders[tp.Topic][tp.Partition]
	isUsable := l != nil && l.leadership == leadership && !l.isObsolete(state)
	if !isUsable {
		m.removeLeader(tp)
		if topicCfg.Mirror == "" {
			return
		}
		l = m.addLeader(tp, leadership)
	}
	m.assignJob(l, topicCfg.Mirror, state)
}

func (m *Manager) addLeader(tp protocol.TopicPartition, leadership replica.Leadership) *leader {
	l := &leader{leadership: leadership}
	if m.leaders[tp.Topic] == nil {
		m.leaders[tp.Topic] = map[int32]*leader{}
	}
	m.leaders[tp.Topic][tp.Partition] = l
	return l
}

func (m *Manager) removeLeader(tp protocol.TopicPartition) {
	l := m.leaders[tp.Topic][tp.Partition]
	if l == nil {
		return
	}
	l.close()
	delete(m.leaders[tp.Topic], tp.Partition)
	if len(m.leaders[tp.Topic]) == 0 {
		delete(m.leaders, tp.Topic)
	}
}

// assignJob gives a leader the job that its topic's state requires. The caller holds mu.
func (m *Manager) assignJob(l *leader, mirror string, state mirrorconfig.State) {
	active := m.mirrors[mirror]
	switch {
	case l.ending != nil, l.truncation != nil: // the leader already has its last job
	case state.IsDiscarding():
		m.beginTruncation(l)
	case state != mirrorconfig.Following:
		m.beginEnding(l, mirror, state)
	case active == nil: // the topic names a mirror that is not defined, so nothing is copied
		l.setCopier(nil)
	default:
		l.setCopier(active.copier)
	}
}

// beginTruncation prepares to truncate the records that the source lacks, so that the partition can be copied again.
func (m *Manager) beginTruncation(l *leader) {
	l.setCopier(nil)
	l.truncation = &truncation{leadership: l.leadership}
	l.truncation.cancel = m.spawn(func(ctx context.Context) { l.truncation.prepare(ctx, m.cfg) })
}

// beginEnding stops copying, and aborts the open transactions in the background. Only then can the topic take writes here.
func (m *Manager) beginEnding(l *leader, mirror string, state mirrorconfig.State) {
	l.stopFetching() // unlike setCopier(nil), this keeps the copy's last status for reports
	if state.InDrill() {
		// A drill only rehearses a failover, so the lag behind the source is still measured.
		l.drill = newDrillLag(l.copyReport(), time.Now())
	}
	ending := &copyEnding{leadership: l.leadership, stateAtStart: state}
	ending.cancel = m.spawn(func(ctx context.Context) { ending.run(ctx, m.endCopySlots, m.cfg.Logger.With("mirror", mirror)) })
	l.ending = ending
}
