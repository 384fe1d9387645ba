package catalog

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// metadataTopic is one incarnation of __remote_log_metadata. It is replaced if the topic gets another id or more partitions.
type metadataTopic struct {
	id         protocol.TopicID
	partitions []atomic.Pointer[metadataPartition] // an entry is nil until a caller needs that partition
}

// indexOf returns the partition of this topic that has the records about the tiered partition p.
func (t *metadataTopic) indexOf(p remote.Partition) int32 {
	return remote.MetadataPartition(p, int32(len(t.partitions)))
}

// isIn reports whether the snapshot has this topic, with the same id and with no additional partitions. Fewer partitions are
// accepted, because the controller may not have announced all partitions of a new topic yet.
func (t *metadataTopic) isIn(s *cluster.Snapshot) bool {
	known, ok := s.Topic(remoteconfig.MetadataTopicName)
	return ok && known.ID == t.id && len(known.Partitions) <= len(t.partitions)
}

// topicFinder keeps the current metadataTopic. It asks ZooKeeper for the number of partitions, because the view can lack
// partitions of a new topic.
type topicFinder struct {
	cfg   Config
	found atomic.Pointer[metadataTopic]

	lock          *budget.Slots // guards the fields below; held while waiting for ZooKeeper, so waiters must be able to give up
	err           error         // the error of the last search, or nil
	searchEndedAt time.Time
}

func newTopicFinder(cfg Config) *topicFinder {
	return &topicFinder{cfg: cfg, lock: budget.NewSlots(1)}
}

// current returns the topic, or nil if it must be found first.
func (f *topicFinder) current() *metadataTopic {
	if t := f.found.Load(); t != nil && t.isIn(f.cfg.View.Snapshot()) {
		return t
	}
	return nil
}

// find returns the topic, and searches for it if necessary. After a failed search, find returns the same error for the time
// maxBackoff, and only then searches again.
//
// tiered is the partition that needs the topic. It is only passed on to Config.Topic.
func (f *topicFinder) find(ctx context.Context, tiered protocol.TopicPartition) (*metadataTopic, error) {
	if err := f.lock.Acquire(ctx); err != nil {
		return nil, err
	}
	defer f.lock.Release()
	if t := f.current(); t != nil { // another goroutine may have found it meanwhile
		return t, nil
	}
	failedRecently := f.err != nil && time.Since(f.searchEndedAt) < maxBackoff
	if !failedRecently {
		f.err = f.search(ctx, tiered)
		f.searchEndedAt = time.Now()
	}
	return f.found.Load(), f.err
}

// search reads the topic from ZooKeeper, and creates it there if it is missing. The method current returns only a topic that is in
// the view, so search waits until the view has the topic. Finally, search stores the topic in f.found.
func (f *topicFinder) search(ctx context.Context, tiered protocol.TopicPartition) error {
	id, partitions, err := f.cfg.Topic(ctx, tiered)
	if err != nil {
		return err
	}
	t := &metadataTopic{id: id, partitions: make([]atomic.Pointer[metadataPartition], max(partitions, 1))}
	ctx, cancel := context.WithTimeout(ctx, maxBackoff)
	defer cancel()
	if _, err := f.cfg.View.Wait(ctx, t.isIn); err != nil {
		return errors.New("the controller has not announced the topic")
	}
	previous := f.found.Swap(t)
	if previous != nil {
		f.cfg.Logger.Warn("the topic with the list of remote segments was created again or got more partitions; this broker reads it again",
			"topic", remoteconfig.MetadataTopicName, "partitions", partitions)
	}
	return nil
}
