package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoSession is the session epoch of a fetch without a session.
const NoSession = -1

// MetadataRequest asks for all topics if none is given.
func MetadataRequest(topics ...string) *kmsg.MetadataRequest {
	request := &kmsg.MetadataRequest{}
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return request
}

// ProduceRequest has acks=all.
func ProduceRequest(topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

func (w *Conn) Produce(topic string, partition int32, batch []byte) error {
	response, err := w.Ask(ProduceRequest(topic, partition, batch))
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		return fmt.Errorf("produce to %s-%d: %w", topic, partition, err)
	}
	return nil
}

func (w *Conn) Commit(request *kmsg.OffsetCommitRequest) error {
	answer, err := w.Ask(request)
	if err != nil {
		return err
	}
	for _, t := range answer.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("group %s commits for %s-%d: %w", request.Group, t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}
