package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// CheckRead returns an error if the user lacks Read on a queue or on one of the topics. None of them need exist.
//
// Brokers tell the rights only for what exists. So it commits an offset of a partition that no topic has. They check both
// rights first, and then refuse the partition, without a look at the group.
func CheckRead(ctx context.Context, cl kmsg.Requestor, queue string, topics []string) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = queue
	for _, topic := range topics {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition = -1
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}})
	}
	resp, err := cl.Request(ctx, commitByName{req})
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			switch p.ErrorCode {
			case kerr.GroupAuthorizationFailed.Code:
				return &explain.Error{Text: fmt.Sprintf("queue %s: this change needs Read on the group %[1]s", queue), Err: kerr.GroupAuthorizationFailed}
			case kerr.TopicAuthorizationFailed.Code:
				return &explain.Error{Text: fmt.Sprintf("queue %s: this change needs Read on the topic %s", queue, t.Topic), Err: kerr.TopicAuthorizationFailed}
			}
		}
	}
	return nil
}

// commitByName is an OffsetCommit request of a version with the names of topics. It hides its type from kgo, so any broker gets it.
type commitByName struct{ kmsg.Request }

func (commitByName) MaxVersion() int16 { return 9 }

// IsDenial reports whether the ACLs have refused a request.
func IsDenial(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) ||
		errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TransactionalIDAuthorizationFailed)
}
