package backup

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Rebuild carries out the plan. fsys has the log directories. configOf returns the configuration of a new topic.
// After an interruption, a new plan continues from whatever was done.
func (p *Plan) Rebuild(ctx context.Context, zk *session.Client, fsys vfs.FS, configOf func(topic string) map[string]string) error {
	nodes, err := p.nodesToWrite(configOf)
	if err != nil {
		return err
	}
	if err := p.existing.checkUnchanged(ctx, zk); err != nil {
		return err
	}
	m := restoreMarker{Source: fromLogs, Cluster: p.Cluster, Epoch: p.newEpoch}
	if err := m.begin(ctx, zk); err != nil {
		return err
	}
	if err := zkmeta.New(zk).Cluster.EnsurePaths(ctx); err != nil {
		return err
	}
	// Rename the directories of the logs that get a new topic name, because another topic has taken their old one.
	for dir, renames := range p.renames {
		if err := storage.RenamePartitions(fsys, dir, renames); err != nil {
			return err
		}
	}
	// The review is written before the topics, so that it protects the logs even if only a part of the topics is written.
	if err := putAll(ctx, zk, p.changedReviewNodes()); err != nil {
		return err
	}
	obsolete, err := p.obsoleteNodes(ctx, zk)
	if err != nil {
		return err
	}
	if err := removeAll(ctx, zk, obsolete); err != nil {
		return err
	}
	if err := putAll(ctx, zk, nodes); err != nil {
		return err
	}
	if isNewCluster := p.existing.Cluster == ""; isNewCluster {
		if err := p.skipIDsOfFoundBrokers(ctx, zk); err != nil {
			return err
		}
	}
	return m.finish(ctx, zk)
}

// skipIDsOfFoundBrokers keeps a new cluster from generating the id of a broker whose log directories were read.
func (p *Plan) skipIDsOfFoundBrokers(ctx context.Context, zk *session.Client) error {
	const reserved = 1000 // Kafka's default of reserved.broker.max.id; generated ids count up from reserved+1
	highest := int32(0)
	for broker := range p.inspectedBrokers {
		highest = max(highest, broker)
	}
	if highest <= reserved {
		return nil
	}
	return skipBrokerIDs(ctx, zk, highest-reserved)
}

// obsoleteNodes returns the znodes to delete before the topics are written.
func (p *Plan) obsoleteNodes(ctx context.Context, zk *session.Client) ([]Node, error) {
	// Each of these znodes says that a broker has compared its logs with ZooKeeper. Removing it makes the broker compare them again.
	obsolete := slices.Clone(p.existing.below(review.BrokersPath))
	for _, t := range p.Topics {
		if t.Replaces {
			const noPathPrefix = ""
			belowOldTopic, err := newReader(zk, noPathPrefix).descendants(ctx, zkmeta.TopicPath(t.Name))
			if err != nil {
				return nil, err
			}
			obsolete = append(obsolete, belowOldTopic...)
		}
		if t.IsNew && p.isDeleting(t.Name) { // a deletion request for an earlier topic of this name must not hit this one
			obsolete = append(obsolete, Node{Path: zkmeta.DeleteTopicPath(t.Name)})
		}
	}
	return obsolete, nil
}

// changedReviewNodes returns the znodes of the review to write. The planned topics join the review.
func (p *Plan) changedReviewNodes() []Node {
	root := p.reviewState.Root
	if !p.reviewState.Exists() {
		root.Restored = time.Now().UTC()
	}
	changed := reviewNodes(root)
	for _, t := range p.Topics {
		entry := p.reviewState.Topics[t.Name]
		if !p.wasRestored(t.Name, t.ID) {
			// The review does not know this topic yet. So its settings are not from a backup, and need no confirmation by the operator.
			entry = review.Topic{Confirmed: true}
		}
		entry.ID = t.ID.String()
		entry.Rebuilt = true
		if t.inventedID {
			entry.InventedID = true
		}
		changed = append(changed, Node{Path: review.TopicPath(t.Name), Data: review.Encode(entry)})
	}
	return append(changed, p.changedReports()...)
}

// changedReports returns the znodes of the brokers' reports, without the stray logs that the plan accounts for.
func (p *Plan) changedReports() (changed []Node) {
	mended := map[string]map[int32]bool{} // by topic: the partitions whose logs are no longer stray after this plan
	for _, t := range p.Topics {
		for _, name := range []string{t.Name, t.From} { // the logs of a renamed topic were reported under its old name, t.From
			if mended[name] == nil {
				mended[name] = map[int32]bool{}
			}
			for number := range t.ChangedPartitions {
				mended[name][number] = true
			}
		}
	}
	for name, partitions := range mended {
		for broker, r := range p.reviewState.Reports[name] {
			if !p.inspectedBrokers[broker] { // the plan has not read this broker's logs, so they stay stray
				continue
			}
			r.Strays = maps.Clone(r.Strays)
			maps.DeleteFunc(r.Strays, func(number int32, _ review.Reason) bool { return partitions[number] })
			changed = append(changed, Node{Path: review.ReportPath(name, broker), Data: review.Encode(r)})
		}
	}
	return changed
}

// nodesToWrite returns the znodes of the planned topics, of the controller epoch and of the producer ids, parents first.
func (p *Plan) nodesToWrite(configOf func(topic string) map[string]string) ([]Node, error) {
	state, err := restoredState(p.newEpoch) // for every partition: no leader, and an empty ISR
	if err != nil {
		return nil, err
	}
	// A rebuild does not read the ids in the records, so nextProducerIDs derives the next ids from the clock and the existing
	// znodes.
	const unknownHighestID = 0
	ids, err := nextProducerIDs(time.Now(), unknownHighestID, p.existing.nodes)
	if err != nil {
		return nil, err
	}
	nodes := []Node{
		{Path: zkmeta.ControllerEpochPath, Data: zkmeta.EncodeControllerEpoch(p.newEpoch)},
		{Path: zkmeta.ProducerIDBlockPath, Data: ids},
	}
	for _, t := range p.Topics {
		if t.IsNew {
			config, err := zkmeta.EncodeConfig(configOf(t.Name))
			if err != nil {
				return nil, err
			}
			nodes = append(nodes, Node{Path: zkmeta.TopicConfig(t.Name).Path(), Data: config})
		}
		topic := Node{Path: zkmeta.TopicPath(t.Name), Data: t.data}
		if t.IsNew { // the parent of the following znodes must exist first
			nodes = append(nodes, topic)
		}
		nodes = append(nodes, Node{Path: zkmeta.TopicPartitionsPath(t.Name)})
		for _, number := range slices.Sorted(maps.Keys(t.ChangedPartitions)) {
			tp := protocol.TopicPartition{Topic: t.Name, Partition: number}
			nodes = append(nodes, Node{Path: zkmeta.PartitionPath(tp)}, Node{Path: zkmeta.PartitionStatePath(tp), Data: state})
		}
		// An existing topic's assignment is written after the states of its partitions. Suppose that it came first, and the
		// rebuild were interrupted. The next plan would see a complete assignment, skip the topic, and never write the states.
		if !t.IsNew {
			nodes = append(nodes, topic)
		}
	}
	return nodes, nil
}
