package bucketrestore

import (
	"context"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// source is the bucket to which an old cluster has uploaded the segments that a restore brings back.
type source struct {
	store   *objects.Store
	options Options

	topics      []*inventory.Topic
	beats       []heartbeat.Stored // the last heartbeat of each old broker
	beatsReadAt time.Time
}

func (s *source) String() string {
	return fmt.Sprintf("%v under the key prefix %q", s.store.Bucket(), s.store.KeyPrefix())
}

func (s *source) list(ctx context.Context) (err error) {
	s.options.Progress(fmt.Sprintf("Listing %v.", s))
	if s.beats, err = heartbeat.ReadAll(ctx, s.store.Bucket(), s.store.KeyPrefix()); err != nil {
		return err
	}
	s.beatsReadAt = time.Now()
	s.topics, err = inventory.List(ctx, s.store)
	if err != nil {
		return err
	}
	if len(s.topics) == 0 {
		return fmt.Errorf("there are no segments in %v: "+
			"compare gracchus.remote.url or rsm.config.key.prefix with the old cluster's setting", s)
	}
	return nil
}

// partitionCount returns the number of a topic's partitions in the heartbeats, or 0.
func (s *source) partitionCount(id protocol.TopicID) (count int32) {
	for _, b := range s.beats {
		count = max(count, b.Partitions[id.String()])
	}
	return count
}
