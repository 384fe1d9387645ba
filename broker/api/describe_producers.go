package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

func (h *txnHandlers) describeProducers(
	_ context.Context, r *server.Request, req *kmsg.DescribeProducersRequest, resp *kmsg.DescribeProducersResponse,
) error {
	view := h.view.Snapshot()
	allowed := authorizeAll(r, acl.Read, acl.Topic, req.Topics, func(t *kmsg.DescribeProducersRequestTopic) string { return t.Topic })
	for i := range req.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: req.Topics[i].Topic}
		_, known := view.Topic(topic.Topic)
		for _, n := range req.Topics[i].Partitions {
			out := kmsg.DescribeProducersResponseTopicPartition{Partition: n}
			// The ACLs apply only to valid names. An invalid name goes on to the lookup below, which reports it as unknown.
			if !allowed.Allows(i) && protocol.ValidateTopicName(topic.Topic) == nil {
				out.ErrorCode = kerr.TopicAuthorizationFailed.Code
				out.ErrorMessage = stringPtr(errorText(kerr.TopicAuthorizationFailed.Code))
				topic.Partitions = append(topic.Partitions, out)
				continue
			}
			producers, err := h.producers(protocol.TopicPartition{Topic: topic.Topic, Partition: n})
			out.ErrorCode = h.codes.of(err)
			if !known { // as in Kafka, the other errors of the lookup have no message
				out.ErrorMessage = stringPtr(kerr.UnknownTopicOrPartition.Description)
			}
			for _, p := range producers {
				out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
					ProducerID:            p.ID,
					ProducerEpoch:         int32(p.Epoch),
					LastSequence:          p.LastSequence(),
					LastTimestamp:         p.LastTimestamp,
					CoordinatorEpoch:      p.CoordinatorEpoch,
					CurrentTxnStartOffset: p.TxnFirstOffset,
				})
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return nil
}

// producers returns the producers of a partition that this broker hosts, as leader or follower.
func (h *txnHandlers) producers(tp protocol.TopicPartition) ([]producerstate.Producer, error) {
	part, err := h.replicas.ByName(tp)
	if err != nil {
		return nil, err
	}
	log, err := part.Log()
	if err != nil {
		return nil, err
	}
	list := log.Producers.All()
	slices.SortFunc(list, func(a, b producerstate.Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}
