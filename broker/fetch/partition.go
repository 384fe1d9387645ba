package fetch

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// partition is what a fetch needs of a local replica. *replica.Partition implements it, and tests use a simpler type.
type partition interface {
	Read(replica.ReadRequest) (replica.ReadResult, error)
	// Continues reports whether later segments have more records below end. Read returns the records of one segment only.
	Continues(r commitlog.Range, end int64) bool
	// Watch makes the partition notify w of changes, until Unwatch. token is passed back to w, and identifies the partition there.
	Watch(w replica.Watcher, token uint32, awaited replica.Changes)
	Unwatch(w replica.Watcher, token uint32)
	// NoteMiss records that a consumer's read has failed with kerr.OffsetOutOfRange.
	NoteMiss(offset int64, clientID string)
	// CountSent counts the bytes of a response, for the metrics and the replication throttle.
	CountSent(bytes int, replicaID int32)
}

// lookup finds a partition by its topic's id or name. It also returns the topic's name, if it is
// known.
type lookup func(k Key, byID bool) (topic string, p partition, err error)

func lookupIn(replicas *replica.Replicas) lookup {
	return func(k Key, byID bool) (string, partition, error) {
		if byID {
			p, tp, err := replicas.ByTopicID(k.ID, k.Partition)
			if err != nil {
				return tp.Topic, nil, err // not p: a nil pointer would make an interface value that is not nil
			}
			return tp.Topic, p, nil
		}
		p, err := replicas.ByName(protocol.TopicPartition{Topic: k.Topic, Partition: k.Partition})
		if err != nil {
			return k.Topic, nil, err
		}
		return k.Topic, p, nil
	}
}
