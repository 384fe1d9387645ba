package backup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Plan is what "gracchus restore --from-logs" will do. It lists the topics and replicas from brokers' log directories that are to be
// added to ZooKeeper. A plan deletes no log.
type Plan struct {
	Cluster         string
	Topics          []PlannedTopic // sorted by name; only those that change
	UnchangedTopics int
	// Problems are sentences about partitions that cannot be rebuilt.
	Problems []string

	newEpoch         int32                       // the leader epoch with which the rebuilt partitions continue
	inspectedBrokers map[int32]bool              // the brokers whose log directories were read
	renames          map[string][]storage.Rename // the partition directories to rename, by log directory
	existing         *Existing                   // what is in ZooKeeper
	reviewState      *review.State               // the topics of earlier restores, and the brokers' reports on their logs
}

// PlannedTopic is a topic that a plan creates, or to whose partitions it adds replicas.
type PlannedTopic struct {
	Name  string
	ID    protocol.TopicID
	IsNew bool
	// Replaces means that ZooKeeper has an empty topic with the same name but another id, and that this topic takes its place.
	Replaces bool
	// From is the former name of the topic's directories. It is set only if the topic gets a new name, because another
	// topic has the former one.
	From string
	// ChangedPartitions has the partitions that the plan creates or changes, each with the brokers on which a log of it was found.
	ChangedPartitions map[int32][]int32
	// Missing are partitions that must exist, because partitions with higher numbers do. No log directory has them,
	// so they begin empty.
	Missing []int32

	data       []byte // the data of the topic's znode
	inventedID bool   // the plan has made up the id, because no log has one
}

// foundLog is a partition's directory.
type foundLog struct {
	storage.InspectedPartition
	broker int32
	dir    string // its log directory
}

// PlanRebuild compares log directories, which may belong to several brokers, with what is in ZooKeeper.
//
// The log directories of a cluster need not all be given in one run. A later run can add replicas to a partition, which then gets
// the replica with the most records as its new leader.
func PlanRebuild(dirs []storage.InspectedDir, existing *Existing) (p *Plan, err error) {
	if existing.hasInterruptedRestoreOtherThan(fromLogs) {
		return nil, errUnfinished
	}
	p = &Plan{Cluster: existing.Cluster, existing: existing, inspectedBrokers: map[int32]bool{}, renames: map[string][]storage.Rename{}}
	if p.reviewState, err = existing.parseReview(); err != nil {
		return nil, err
	}
	logsByTopic, err := p.collect(dirs)
	if err != nil {
		return nil, err
	}
	if p.Cluster == "" {
		p.Cluster = zkmeta.NewClusterID() // log directories from before Kafka 0.10.1 have none
	}
	if err := p.planTopics(logsByTopic); err != nil {
		return nil, err
	}
	p.newEpoch, err = nextEpoch(max(existing.highestEpoch, highestLogEpoch(dirs), existing.marker.Epoch))
	return p, err
}

func (p *Plan) collect(dirs []storage.InspectedDir) (map[string][]foundLog, error) {
	type replica struct {
		protocol.TopicPartition
		broker int32
	}
	topics, seen := map[string][]foundLog{}, map[replica]bool{}
	for _, d := range dirs {
		if err := p.checkOwner(d); err != nil {
			return nil, err
		}
		p.inspectedBrokers[d.BrokerID] = true
		for _, found := range d.Partitions {
			r := replica{found.TopicPartition, d.BrokerID}
			if seen[r] {
				return nil, fmt.Errorf("partition %v is in two log directories of broker %d: "+
					"remove the copy that an interrupted move has left", found.TopicPartition, d.BrokerID)
			}
			seen[r] = true
			topics[found.Topic] = append(topics[found.Topic], foundLog{InspectedPartition: found, broker: d.BrokerID, dir: d.Path})
		}
	}
	return topics, nil
}

// checkOwner makes sure that all directories belong to one cluster.
func (p *Plan) checkOwner(d storage.InspectedDir) error {
	if d.BrokerID < 0 {
		return fmt.Errorf("the log directory %s does not say to which broker it belongs: it has no meta.properties with broker.id", d.Path)
	}
	if d.ClusterID == "" || d.ClusterID == p.Cluster {
		return nil
	}
	if p.Cluster != "" {
		return fmt.Errorf("the log directory %s belongs to cluster %s, and not to cluster %s", d.Path, d.ClusterID, p.Cluster)
	}
	p.Cluster = d.ClusterID
	return nil
}

// planTopics plans the topics in the order of their names. Logs that do not belong to the topic of their name are set aside for a new
// topic, such as "orders.recovered-1a2b3c4d". That topic joins the queue of names, so that it is planned with all of its logs.
func (p *Plan) planTopics(logsByTopic map[string][]foundLog) error {
	names := slices.Sorted(maps.Keys(logsByTopic))
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		setAside, err := p.planTopic(name, logsByTopic[name])
		if err != nil {
			return err
		}
		for recovered, logs := range setAside {
			if at, listed := slices.BinarySearch(names, recovered); !listed {
				names = slices.Insert(names, at, recovered)
			}
			logsByTopic[recovered] = append(logsByTopic[recovered], logs...)
		}
	}
	return nil
}

// Partitions returns the number of partitions that the plan rebuilds.
func (p *Plan) Partitions() (n int) {
	for _, t := range p.Topics {
		n += len(t.ChangedPartitions)
	}
	return n
}

// IsEmpty reports whether Rebuild has nothing to do. An interrupted rebuild must always be finished, so that brokers can start.
func (p *Plan) IsEmpty() bool { return len(p.Topics) == 0 && !p.existing.hasInterruptedRestore() }
