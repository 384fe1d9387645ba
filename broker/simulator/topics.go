package simulator

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateTopicWithReplicas creates a topic whose partitions have this many replicas.
func CreateTopicWithReplicas(t testing.TB, c *kgo.Client, replicas int16, name string, partitions int32, configs map[string]string) {
	t.Helper()
	req := createTopicRequest(name, configs)
	req.Topics[0].NumPartitions = partitions
	req.Topics[0].ReplicationFactor = replicas
	sendCreateTopic(t, c, req)
}

// createTopicRequest returns a request for one topic. The caller adds its partitions.
func createTopicRequest(name string, configs map[string]string) *kmsg.CreateTopicsRequest {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = -1
	topic.ReplicationFactor = -1
	for key, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 10_000
	req.Topics = append(req.Topics, topic)
	return req
}

func sendCreateTopic(t testing.TB, c *kgo.Client, req *kmsg.CreateTopicsRequest) {
	t.Helper()
	resp, err := req.RequestWith(t.Context(), c)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		t.Fatalf("create topic %s: %v", req.Topics[0].Topic, err)
	}
}
