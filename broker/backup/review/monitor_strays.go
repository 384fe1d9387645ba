package review

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// IsStray reports whether this broker's log of a partition must be neither served nor deleted.
func (m *Monitor) IsStray(tp protocol.TopicPartition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.diverged[tp] || m.isReportedStray(tp)
}

func (m *Monitor) isReportedStray(tp protocol.TopicPartition) bool {
	report := m.state.Load().Reports[tp.Topic][m.cfg.BrokerID]
	return report.Strays[tp.Partition] != ""
}

// CheckTruncation returns an error if a follower must not truncate its log. recordEpoch is the epoch of a record that would be
// removed, and leaderEpoch is the partition's current epoch. If the restore lies between the two, the follower has records from before
// the restore that its leader lacks. The follower's log is a stray log from then on.
func (m *Monitor) CheckTruncation(tp protocol.TopicPartition, recordEpoch, leaderEpoch int32) error {
	// A restore raises all leader epochs by at least EpochMargin (a million). Elections alone do not get near half of that.
	restoreLiesBetween := int64(leaderEpoch)-int64(recordEpoch) >= EpochMargin/2
	if !m.state.Load().Exists() || !restoreLiesBetween {
		return nil
	}
	m.mu.Lock()
	known := m.diverged[tp]
	m.diverged[tp] = true
	m.mu.Unlock()
	if !known {
		m.wake()
	}
	return fmt.Errorf("%v has records from before the restore that its leader lacks; run gracchus restore --pending to see what to do", tp)
}

// updateStrays reports this broker's new stray logs, and deletes those that the operator has given up.
func (m *Monitor) updateStrays(ctx context.Context, hooks Hooks) error {
	if err := m.reportDiverged(ctx); err != nil {
		return err
	}
	return m.deleteDiscarded(ctx, hooks)
}

// reportDiverged adds the logs that CheckTruncation has found to this broker's reports.
func (m *Monitor) reportDiverged(ctx context.Context) error {
	m.mu.Lock()
	diverged := slices.Collect(maps.Keys(m.diverged))
	m.mu.Unlock()
	isUnreported := func(tp protocol.TopicPartition) bool { return !m.isReportedStray(tp) }
	if !slices.ContainsFunc(diverged, isUnreported) {
		return nil
	}
	byTopic := map[string][]int32{}
	for _, tp := range diverged {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], tp.Partition)
	}
	return update(ctx, m.zk.Session(), func(s *State) (ops []session.Op, _ error) {
		for topic, partitions := range byTopic {
			report := s.Reports[topic][m.cfg.BrokerID].withDiverged(partitions)
			ops = append(ops, s.putReport(topic, m.cfg.BrokerID, report)...)
		}
		return ops, nil
	})
}

// withDiverged returns a copy of the report that also lists the logs of these partitions as stray.
func (r Report) withDiverged(partitions []int32) Report {
	strays := map[int32]Reason{}
	maps.Copy(strays, r.Strays)
	for _, partition := range partitions {
		if strays[partition] == "" {
			strays[partition] = Diverged
			r.Discard = false // the operator has not seen this log yet, and must decide again
		}
	}
	r.Strays = strays
	return r
}

// deleteDiscarded deletes the stray logs that the operator has given up. After an error, the next call finishes the work.
func (m *Monitor) deleteDiscarded(ctx context.Context, hooks Hooks) error {
	logs, topics := m.discardedLogs()
	if len(logs) > 0 {
		if err := hooks.Delete(logs); err != nil {
			return err
		}
		m.needsRoles = true
		m.cfg.Logger.Info("deleted the stray logs that gracchus restore --discard has given up", "topics", topics, "partitions", len(logs))
		m.forgetDiverged(logs)
		if err := m.clearReportedStrays(ctx, topics); err != nil {
			return err
		}
	}
	// A replica cannot become a leader or a follower while IsStray is true for its partition. That has ended for the deleted logs,
	// so the controller must send their roles again.
	if m.needsRoles {
		m.needsRoles = false
		hooks.ResendRoles()
	}
	return nil
}

// discardedLogs returns this broker's stray logs that the operator has given up, and their topics, sorted.
func (m *Monitor) discardedLogs() (logs []protocol.TopicPartition, topics []string) {
	for topic, reports := range m.state.Load().Reports {
		if r := reports[m.cfg.BrokerID]; r.Discard {
			topics = append(topics, topic)
			for partition := range r.Strays {
				logs = append(logs, protocol.TopicPartition{Topic: topic, Partition: partition})
			}
		}
	}
	slices.Sort(topics)
	return logs, topics
}

func (m *Monitor) forgetDiverged(logs []protocol.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, tp := range logs {
		delete(m.diverged, tp)
	}
}

// clearReportedStrays removes all stray logs from this broker's reports on the topics, first in ZooKeeper and then in m.state.
func (m *Monitor) clearReportedStrays(ctx context.Context, topics []string) error {
	err := update(ctx, m.zk.Session(), func(s *State) (ops []session.Op, _ error) {
		for _, topic := range topics {
			r := s.Reports[topic][m.cfg.BrokerID]
			r.Strays = nil
			r.Discard = false
			ops = append(ops, s.putReport(topic, m.cfg.BrokerID, r)...)
		}
		return ops, nil
	})
	if err != nil {
		return err
	}
	return m.Refresh(ctx)
}
