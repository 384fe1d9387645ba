package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// BeforeTopicDeletion makes sure that the remote segments of a topic will be deleted. Every broker with a replica
// calls it before it deletes the topic's logs. It may block, and no lock of this package is held. After an error the
// logs stay, and the controller is asked to repeat its request.
type BeforeTopicDeletion func(ctx context.Context, topic string, id protocol.TopicID) error

// announceDeletions calls BeforeTopicDeletion once for each tiered topic that the changes delete. The changes are the
// partitions of a StopReplica request. It returns the result for each of these topics.
func (r *Roles) announceDeletions(ctx context.Context, changes []StopChange) map[string]error {
	if r.beforeTopicDeletion == nil {
		return nil
	}
	results := map[string]error{}
	var timeoutErr error
	for _, c := range changes {
		topic := c.Partition.Topic
		_, done := results[topic]
		// A stray log (guard.go) must not be deleted.
		if done || !c.deletesTopic() || r.shared.guards.isStray(c.Partition) {
			continue
		}
		if r.checkOwner(c.Partition) != nil {
			continue // the log has the id of another topic, whose remote segments must stay
		}
		id := r.tieredTopicID(c.Partition)
		if id.IsZero() {
			continue
		}
		// After a time-out, the remaining topics get the same error without a call. Otherwise the controller's next requests
		// would wait for one time-out per topic.
		err := timeoutErr
		if err == nil {
			err = r.beforeTopicDeletion(ctx, topic, id)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			timeoutErr = err
		}
		if err != nil {
			err = fmt.Errorf("prepare the deletion of the remote segments of %s: %w: %w", topic, err, kerr.KafkaStorageError)
			r.askForRoles()
		}
		results[topic] = err
	}
	return results
}

// tieredTopicID returns the topic id of a tiered log. It is zero for other partitions.
func (r *Roles) tieredTopicID(tp protocol.TopicPartition) protocol.TopicID {
	if log, ok := r.store.Log(tp); ok && log.Tier.Enabled() {
		return log.Metadata.TopicID()
	}
	return protocol.TopicID{}
}

// deletesTopic reports whether the whole topic is deleted, which the controller shows by a special leader epoch. Delete alone
// is also set for a replica that has moved to another broker.
func (c StopChange) deletesTopic() bool { return c.Delete && c.LeaderEpoch == epochDuringDelete }
