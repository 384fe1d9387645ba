package backup

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// nodeRewriter rewrites the nodes of a backup, so that the cluster continues with epochs and producer ids above all that
// were used since the backup.
type nodeRewriter struct {
	epoch          int32
	partitionState []byte // the data of each partition's state: the new epoch, no leader and an empty ISR
	producerIDs    []byte // the data of the znode with the last allocated block of producer ids
	// A partition that was very new during the backup may lack znodes in it. The restore must create them, or else the controller
	// would take the partition for an empty one, and let any replica lead. missingNodes has the paths and data of such znodes. The
	// map gets the znodes of all partitions of a topic, and loses each one that then turns up in the backup.
	missingNodes map[string][]byte
}

func newNodeRewriter(epoch int32, now time.Time, backup *Snapshot, existing *Existing) (nodeRewriter, error) {
	partitionState, err := restoredState(epoch)
	if err != nil {
		return nodeRewriter{}, err
	}
	const highestIDInLogs = 0 // unknown here
	producerIDs, err := nextProducerIDs(now, highestIDInLogs, backup.idCounters, existing.nodes)
	if err != nil {
		return nodeRewriter{}, err
	}
	return nodeRewriter{epoch: epoch, partitionState: partitionState, producerIDs: producerIDs, missingNodes: map[string][]byte{}}, nil
}

// create creates the znodes of a backup, and those of its review: the list of restored topics that the operator must confirm.
func (w nodeRewriter) create(ctx context.Context, zk *session.Client, backup *Snapshot, now time.Time) error {
	out := creator{zk: zk}
	if err := out.add(ctx, reviewNodes(review.Root{Restored: now.UTC()})...); err != nil {
		return err
	}
	err := backup.each(ctx, "writing znodes", func(n Node) error {
		nodes, err := w.nodesFor(n)
		if err != nil {
			return err
		}
		return out.add(ctx, nodes...)
	})
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(w.missingNodes)) {
		if err := out.add(ctx, Node{Path: path, Data: w.missingNodes[path]}); err != nil {
			return err
		}
	}
	return out.flush(ctx)
}

// nodesFor returns the znodes to create for a node of the backup.
func (w nodeRewriter) nodesFor(n Node) (nodes []Node, err error) {
	delete(w.missingNodes, n.Path)
	if name, ok := parseTopicPath(n.Path); ok {
		return []Node{n, w.beginTopic(name, n.Data)}, nil
	}
	_, isState := statePartition(n.Path)
	switch {
	case holdsMarker(n.Path): // the cluster id and its parent; Restore writes the id last, because it lets brokers start
		return nil, nil
	case isState:
		n.Data = w.partitionState
	case n.Path == zkmeta.ControllerEpochPath:
		n.Data = zkmeta.EncodeControllerEpoch(w.epoch)
	case n.Path == zkmeta.ProducerIDBlockPath:
		n.Data = w.producerIDs
	default:
		n.Data, err = resetMirrorState(n)
	}
	return []Node{n}, err
}

// beginTopic adds the znodes of a topic's partitions to missingNodes. It returns the topic's znode in the review.
func (w nodeRewriter) beginTopic(name string, data []byte) Node {
	assignment, _ := zkmeta.DecodeTopicAssignment(name, data) // the controller reports a damaged one
	w.missingNodes[zkmeta.TopicPartitionsPath(name)] = nil
	for number := range assignment.Partitions {
		tp := protocol.TopicPartition{Topic: name, Partition: number}
		w.missingNodes[zkmeta.PartitionPath(tp)] = nil
		w.missingNodes[zkmeta.PartitionStatePath(tp)] = w.partitionState
	}
	var entry review.Topic
	if !assignment.ID.IsZero() {
		entry.ID = assignment.ID.String()
	}
	return Node{Path: review.TopicPath(name), Data: review.Encode(entry)}
}

// resetMirrorState returns the data to restore for a node. That is the node's own data, except for the configuration of a mirror's
// copy. If that topic was in the state Discarding or in a drill (a trial fail-over), it gets the state Following. Discarding and a
// drill end in a truncation, which would remove all records newer than the backup.
func resetMirrorState(n Node) ([]byte, error) {
	name, ok := owningTopic(n.Path)
	if !ok || n.Path != zkmeta.TopicConfig(name).Path() {
		return n.Data, nil
	}
	values, _ := zkmeta.DecodeConfig(zkmeta.TopicConfig(name), n.Data) // the brokers report a damaged one
	before := mirrorconfig.TopicOf(values)
	restored := before.Restored()
	if restored == before {
		return n.Data, nil
	}
	restored.WriteTo(values)
	return zkmeta.EncodeConfig(values)
}

func reviewNodes(root review.Root) []Node {
	return []Node{
		{Path: review.Path, Data: review.Encode(root)},
		{Path: review.TopicsPath},
		{Path: review.ReportsPath},
		{Path: review.BrokersPath},
	}
}
