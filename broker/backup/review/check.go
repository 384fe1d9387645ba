package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// checker compares a starting broker's logs with the restored state. For each topic that differs, it writes a Report to ZooKeeper.
type checker struct {
	Config
	zk *zkmeta.Client
}

func (c checker) run(ctx context.Context, s *State) error {
	if s.Checked[c.BrokerID] {
		return c.checkReportedTopics(ctx, s)
	}
	return c.checkAllTopics(ctx, s)
}

// checkAllTopics is for the broker's first start after the restore. It also marks the topics whose restored settings the operator
// must confirm, such as a retention that would delete records.
func (c checker) checkAllTopics(ctx context.Context, s *State) error {
	allDirsWork := c.allDirsWork()
	logs := c.localLogs()
	topics := slices.AppendSeq(c.reportedTopics(s), maps.Keys(s.Topics))
	for name := range logs {
		if protocol.ValidateTopicName(name) == nil {
			topics = append(topics, name)
		}
	}
	comparisons := c.newComparisons(topics, logs, allDirsWork)
	if err := c.addZnodes(ctx, comparisons); err != nil {
		return err
	}
	facts, err := c.readSettingsFacts(ctx, comparisons)
	if err != nil {
		return err
	}
	if err := c.applyResults(ctx, comparisons, facts); err != nil {
		return err
	}
	if !allDirsWork { // some logs may not have been compared, so the next start must compare all again
		return nil
	}
	return c.markChecked(ctx)
}

// checkReportedTopics is for later starts. The cluster has moved on, so differences in other topics have nothing to do with the restore.
func (c checker) checkReportedTopics(ctx context.Context, s *State) error {
	allDirsWork := c.allDirsWork()
	comparisons := c.newComparisons(c.reportedTopics(s), c.localLogs(), allDirsWork)
	if err := c.addZnodes(ctx, comparisons); err != nil {
		return err
	}
	if len(comparisons) == 0 {
		return nil
	}
	return c.applyResults(ctx, comparisons, nil)
}

func (c checker) allDirsWork() bool {
	return !slices.ContainsFunc(c.Store.Dirs(), func(d storage.DirInfo) bool { return d.Err != nil })
}

func (c checker) reportedTopics(s *State) (topics []string) {
	for name, reports := range s.Reports {
		if _, reported := reports[c.BrokerID]; reported {
			topics = append(topics, name)
		}
	}
	return topics
}

type logsByTopic map[string]map[int32]*commitlog.Log

func (c checker) localLogs() logsByTopic {
	logs := logsByTopic{}
	for tp, log := range c.Store.Logs() {
		if logs[tp.Topic] == nil {
			logs[tp.Topic] = map[int32]*commitlog.Log{}
		}
		logs[tp.Topic][tp.Partition] = log
	}
	return logs
}

// newComparisons returns a comparison for each topic. So far it has only the broker's side: the topic's logs.
func (c checker) newComparisons(topics []string, logs logsByTopic, allDirsWork bool) map[string]*comparison {
	comparisons := map[string]*comparison{}
	for _, name := range topics {
		if comparisons[name] != nil {
			continue
		}
		comp := &comparison{
			broker:         c.BrokerID,
			allDirsWork:    allDirsWork,
			expectLogs:     c.ExpectLogs,
			logs:           map[int32]localLog{},
			restoredEpochs: map[int32]int32{},
		}
		for partition, log := range logs[name] {
			epoch, hasEpoch := log.Metadata.LatestEpoch()
			if !hasEpoch {
				epoch = -1
			}
			comp.logs[partition] = localLog{id: log.Metadata.TopicID(), epoch: epoch, empty: log.EndOffset() == 0}
		}
		comparisons[name] = comp
	}
	return comparisons
}

// addZnodes completes the comparisons with the assignments and the leader epochs in ZooKeeper. It removes the topics whose
// assignment cannot be read.
func (c checker) addZnodes(ctx context.Context, comparisons map[string]*comparison) error {
	entries, err := c.zk.Topics.Assignments(ctx, slices.Sorted(maps.Keys(comparisons)), nil) // nil: without a watch
	if err != nil {
		return err
	}
	var assigned []protocol.TopicPartition
	for _, e := range entries {
		if errors.Is(e.Err, kerr.UnknownTopicOrPartition) { // ZooKeeper lacks the topic, so its assignment stays nil
			continue
		}
		if e.Err != nil { // the controller ignores this topic, and logs the reason
			delete(comparisons, e.Name)
			continue
		}
		comparisons[e.Name].assignment = &e.TopicAssignment
		for partition, a := range e.Partitions {
			if slices.Contains(a.Replicas, c.BrokerID) {
				assigned = append(assigned, protocol.TopicPartition{Topic: e.Name, Partition: partition})
			}
		}
	}
	states, err := c.zk.Topics.PartitionStates(ctx, assigned)
	if err != nil {
		return err
	}
	for _, e := range states {
		// A restore leaves the ISR empty (IsRestored), and the first election fills it. Until that election, a log with a leader
		// epoch above the restored one does not fit the restored state, so the comparison needs the restored epoch.
		leaderlessSinceRestore := e.Err == nil && replicastatus.IsRestored(e.State.ISR)
		if leaderlessSinceRestore {
			comparisons[e.Topic].restoredEpochs[e.Partition] = e.State.LeaderEpoch
		}
	}
	return nil
}

// applyResults stores this broker's report on each topic. Unless facts is nil, it also stores what the operator must confirm.
//
// It then deletes the empty logs that have a topic's name, but the id of an earlier topic. They would keep the current topic from
// creating its logs.
func (c checker) applyResults(ctx context.Context, comparisons map[string]*comparison, facts *settingsFacts) error {
	var emptyLogs []protocol.TopicPartition
	err := update(ctx, c.zk.Session(), func(s *State) (ops []session.Op, _ error) {
		emptyLogs = nil // the callback runs again if another client has changed the znodes meanwhile
		for name, comp := range comparisons {
			topic, wasRestored := s.Topics[name]
			isRestoredTopic := wasRestored && comp.assignment != nil && topic.Describes(comp.assignment.ID)
			comp.idMayBeOutdated = isRestoredTopic && !topic.Rebuilt // a rebuilt topic has its id from the logs, not from the backup
			comp.previous = s.Reports[name][c.BrokerID]

			report, emptyPartitions := comp.report()
			ops = append(ops, s.putReport(name, c.BrokerID, report)...)
			for _, partition := range emptyPartitions {
				emptyLogs = append(emptyLogs, protocol.TopicPartition{Topic: name, Partition: partition})
			}
			if facts != nil && isRestoredTopic {
				ops = append(ops, c.putCheckedTopic(s, name, comp.assignment.ID, facts)...)
			}
		}
		return ops, nil
	})
	if err != nil {
		return err
	}
	return c.Store.Delete(emptyLogs...)
}

// putCheckedTopic returns the operation that stores what the operator must confirm about a topic, or none if nothing would change.
func (c checker) putCheckedTopic(s *State, name string, id protocol.TopicID, facts *settingsFacts) []session.Op {
	topic := s.Topics[name]
	topic.InventedID = false // this broker is about to write the id to its logs, so even a made-up id is final now
	c.markForConfirmation(&topic, name, id, facts)
	if slices.Equal(Encode(topic), Encode(s.Topics[name])) {
		return nil
	}
	return []session.Op{s.put(TopicPath(name), Encode(topic))}
}

// markChecked creates the znode that sets State.Checked for this broker, so that its later starts do not count as the first.
func (c checker) markChecked(ctx context.Context) error {
	_, err := c.zk.Session().Do1(ctx, currentSession, session.Create(BrokerPath(c.BrokerID), nil, session.Persistent))
	if err != nil && !errors.Is(err, session.ErrNodeExists) {
		return fmt.Errorf("create the znode %s: %w", BrokerPath(c.BrokerID), err)
	}
	return nil
}
