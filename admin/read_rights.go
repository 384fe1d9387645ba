package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// CheckRead returns an error if the user lacks Read on a queue or on one of the topics. Setting the queue's start offsets in the
// topics needs these permissions. Neither the queue nor the topics need exist yet.
//
// Brokers report permissions only for resources that exist. CheckRead therefore tries to commit an offset for partition −1 of each
// topic. A broker first checks both permissions, and then refuses that partition without touching the group. So every error but
// those of authorization is expected, and ignored.
func CheckRead(ctx context.Context, cl kmsg.Requestor, queue string, topics []string) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = queue
	for _, topic := range topics {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition = -1
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{
			Topic:      topic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition},
		})
	}
	resp, err := cl.Request(ctx, commitByName{req})
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			switch p.ErrorCode {
			case kerr.GroupAuthorizationFailed.Code:
				return &explain.Error{
					Text: fmt.Sprintf("queue %s: this change needs Read on the group %[1]s", queue),
					Err:  kerr.GroupAuthorizationFailed,
				}
			case kerr.TopicAuthorizationFailed.Code:
				return &explain.Error{
					Text: fmt.Sprintf("queue %s: this change needs Read on the topic %s", queue, t.Topic),
					Err:  kerr.TopicAuthorizationFailed,
				}
			}
		}
	}
	return nil
}

// commitByName limits an OffsetCommit request to the versions with topic names, because a missing topic has no id.
// The wrapper also hides the request's type from kgo, so that kgo sends it to any broker instead of the coordinator.
type commitByName struct{ kmsg.Request }

func (commitByName) MaxVersion() int16 { return 9 }

// IsDenial reports whether the ACLs have refused a request.
func IsDenial(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) ||
		errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TransactionalIDAuthorizationFailed)
}
