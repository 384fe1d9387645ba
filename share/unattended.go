package share

import (
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file has what happens in a queue although no worker fetches: records expire, and retries become due.

const (
	// unattendedInterval is the time between two calls of checkUnattended.
	unattendedInterval = 5 * time.Second
	// maxExpiryPause bounds the pauses in which expireAll waits for dead letters and writes.
	maxExpiryPause = time.Second
)

// dependsOnTime reports whether the records of a queue change their states without a worker.
func dependsOnTime(rules *queue.Rules) bool { return rules.MessageTTL > 0 || len(rules.Backoff) > 0 }

// checkUnattended follows compaction, lets old records expire, and keeps the queues loaded that depend on time.
// It leaves errors to the next call.
func (m *Manager) checkUnattended() {
	for _, p := range m.all() {
		p.followCompaction()
		if p.rules().MessageTTL > 0 && !p.isMirrored() && !p.expiring.Load() && p.expireOldest() {
			p.expiring.Store(true)
			m.spawn(p.expireAll)
		}
	}
	names := m.cfg.GroupsWith(dependsOnTime)
	if len(names) == 0 || m.cfg.LargeStates != nil && !m.cfg.LargeStates() { // older coordinators have no report
		return
	}
	groups, _ := m.cfg.DescribeGroups(m.ctx, names)
	for name, g := range groups {
		for _, topic := range g.Topics {
			if errors.Is(m.keepLoaded(name, topic), errNoSummary) { // each further partition may take as long
				return
			}
		}
	}
}

// isMirrored reports whether the topic follows or is fenced. The other cluster then decides which records expire.
func (p *partition) isMirrored() bool {
	log, err := p.leadership.Log()
	return err == nil && !log.MirrorState().IsOrdinary()
}

// keepLoaded loads the share-partitions of a topic that this broker leads, or keeps them from being dropped.
func (m *Manager) keepLoaded(group string, topicID protocol.TopicID) error {
	topic, known := m.cfg.View.Snapshot().TopicByID(topicID)
	for i := 0; known && i < len(topic.Partitions); i++ {
		key := state.Key{Group: group, TopicID: topicID, Partition: topic.Partitions[i].ID}
		if p := m.loaded(key); p != nil {
			p.apply(func(m *stateMachine) { m.Use(p.input()) })
		} else if topic.Partitions[i].Leader == m.cfg.BrokerID && m.memory.isPlentiful() {
			if _, err := m.loadIfStarted(m.ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// expireAll repeats expireOldest until that has found nothing for some time.
func (p *partition) expireAll() {
	defer p.expiring.Store(false)
	retry := backoff.Policy{First: time.Millisecond, Max: maxExpiryPause}
	for pause := retry.First; pause < retry.Max && async.Sleep(p.ctx, pause) == nil; {
		pause = retry.Next(pause)
		if p.expireOldest() {
			pause = retry.First
		}
	}
}

// expireOldest finishes some records that are older than the TTL. It reports whether another call may find more.
func (p *partition) expireOldest() (again bool) {
	defer p.step()
	p.acquiring.Lock()
	defer p.acquiring.Unlock()
	var in machine.Input
	var a machine.Acquirable
	p.apply(func(m *stateMachine) {
		in = p.input()
		a = m.Oldest(in)
	})
	if a.NeedsKeys {
		return p.addKeys(&a, in.Rules) == nil
	}
	log, err := p.leadership.Log()
	if err != nil || len(a.Ranges) == 0 {
		return false
	}
	found, _, _ := p.reader.read(log, &a, &acquireLimits{onlyExpired: true}, in.Rules) // a fetch reports an error of the disk
	if len(found.Ranges) == 0 {
		return false
	}
	p.findSuccessors(log, &a, &found.Found, in.Rules)
	p.apply(func(m *stateMachine) { m.ExpireRecords(&a, found.Found, p.input()) })
	return true
}
