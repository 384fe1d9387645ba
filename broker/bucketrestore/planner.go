package bucketrestore

import (
	"cmp"
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// MaxPartitions is the most partitions of a restored topic. The assignment of that many partitions still fits into a znode.
const MaxPartitions = 40_000

// planner decides which tiered topics come back from their bucket, and with which partitions.
type planner struct {
	*Plan
	from *source
	to   *target
}

// candidate is a topic that the cluster can take.
type candidate struct {
	*inventory.Topic
	state      backup.TopicState // TopicAbsent, TopicUnfinished (an interrupted restore) or TopicFromBackup (only its znodes exist)
	partitions int32             // the number of its partitions in ZooKeeper
}

func makePlan(ctx context.Context, from *source, to *target) (*Plan, error) {
	plan := &Plan{
		Bucket:    from.store.Bucket().String(),
		KeyPrefix: from.store.KeyPrefix(),
		ZooKeeper: to.Place,
		Topics:    []*Topic{},
		Skipped:   []Skipped{},
	}
	p := planner{Plan: plan, from: from, to: to}
	chosen, err := p.choose(ctx)
	if err != nil {
		return nil, err
	}
	candidates, err := p.admit(chosen)
	if err != nil {
		return p.Plan, err
	}
	if len(candidates) == 0 {
		return p.Plan, nil // the plan has at most skipped topics
	}
	var uploads []*inventory.Upload
	for _, c := range candidates {
		uploads = append(uploads, c.Uploads...)
	}
	from.options.Progress(fmt.Sprintf("Reading the manifests of %s.", text.Count(len(uploads), "segment")))
	if err := inventory.ReadManifests(ctx, from.store, uploads); err != nil {
		return nil, err
	}
	logs, err := inventory.Logs(ctx, from.store, uploads)
	if err != nil {
		return nil, err
	}
	for _, c := range candidates {
		if err := p.add(c, logs); err != nil {
			return nil, err
		}
	}
	return p.Plan, nil
}

// admit returns the topics that the cluster can take. It lists the others in the plan as skipped, with the reason.
func (p planner) admit(topics []*inventory.Topic) (candidates []candidate, _ error) {
	for _, t := range topics {
		internal := coordinators.IsInternalTopic(t.Name) || t.Name == remoteconfig.MetadataTopicName
		if internal || protocol.ValidateTopicName(t.Name) != nil || t.ID.IsZero() {
			p.skipTopic(t, reasonConflict, "no tiered topic can have this name and id")
			continue
		}
		state, partitions, err := p.to.znodes.Topic(t.Name, t.ID)
		if err != nil {
			return nil, err
		}
		switch state {
		case backup.TopicPresent:
			p.skipTopic(t, reasonPresent, "the cluster has it already. If its logs are lost, start the brokers: "+
				"each leader continues after the records in the bucket. "+
				"If it still lacks records then, restore it to a new cluster; deleting the topic would delete its objects")
		case backup.TopicNameTaken:
			p.skipTopic(t, reasonConflict, "the cluster has another topic with this name; delete that one, or use a new cluster")
		case backup.TopicStray:
			p.skipTopic(t, reasonConflict, "the log directories have records of it, which gracchus restore --from-logs brings back")
		case backup.TopicDeleting:
			p.skipTopic(t, reasonConflict, "the cluster is deleting a topic with this name; use a new cluster")
		default:
			candidates = append(candidates, candidate{Topic: t, state: state, partitions: partitions})
		}
	}
	return candidates, nil
}

// add adds a topic to the plan, with the log that the bucket has for each partition. It leaves out a topic without any usable
// segment, unless an interrupted restore has begun that topic and it must be completed.
func (p planner) add(c candidate, logs map[remote.Partition]*inventory.Log) error {
	count, guessed, err := p.countPartitions(c)
	if err != nil {
		return err
	}
	t := &Topic{Name: c.Name, ID: c.ID.String(), CountGuessed: guessed, inBucket: c.Topic}
	inZooKeeper := c.partitions > 0
	if t.Config, err = p.to.restoredConfig(c.Name, inZooKeeper); err != nil {
		return err
	}
	worthRestoring := c.state == backup.TopicUnfinished
	for number := range count {
		key := remote.Partition{TopicPartition: protocol.TopicPartition{Topic: c.Name, Partition: number}, TopicID: c.ID}
		log := cmp.Or(logs[key], &inventory.Log{})
		t.Partitions = append(t.Partitions, newPartition(number, log))
		worthRestoring = worthRestoring || len(log.Segments) > 0
		p.skipSegments(c.Topic, number, log)
	}
	if worthRestoring {
		p.Topics = append(p.Topics, t)
	}
	return nil
}

// countPartitions returns the number of partitions for a topic. A topic never loses partitions, so this is the highest number from
// four sources: the segments, the heartbeats, ZooKeeper, and --partitions. The segments give only a lower bound, because the last
// partitions may have uploaded nothing. guessed means that nothing confirms the number, so the topic may have had more partitions.
func (p planner) countPartitions(c candidate) (count int32, guessed bool, _ error) {
	stated := p.from.partitionCount(c.ID)                   // by the heartbeats, or 0
	last := c.Uploads[len(c.Uploads)-1].Partition.Partition // the uploads are sorted by partition
	if last >= MaxPartitions || stated > MaxPartitions {
		return 0, false, fmt.Errorf("topic %s has more than %d partitions in the bucket: leave it out with --topics", c.Name, MaxPartitions)
	}
	count = max(last+1, stated, c.partitions)
	given, isGiven := p.from.options.Partitions[c.Name]
	if isGiven && given < count {
		return 0, false, fmt.Errorf("topic %s has at least %s, so --partitions cannot give it %d",
			c.Name, text.Count(count, "partition"), given)
	}
	// ZooKeeper may have its number of partitions from a backup, or from the guess of an interrupted restore. Only a backup confirms
	// count.
	isConfirmedByBackup := count == c.partitions && c.state == backup.TopicFromBackup
	isConfirmed := isGiven || count == stated || isConfirmedByBackup
	return max(count, given), !isConfirmed, nil
}
