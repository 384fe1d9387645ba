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

// CreateTopic creates a topic whose partitions have one replica.
func CreateTopic(t testing.TB, c *kgo.Client, name string, partitions int32, configs map[string]string) {
	t.Helper()
	CreateTopicWithReplicas(t, c, 1, name, partitions, configs)
}

// DeleteTopic deletes a topic.
func DeleteTopic(t *testing.T, c *kgo.Client, name string) {
	t.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = 10_000
	topic := kmsg.NewDeleteTopicsRequestTopic()
	topic.Topic = &name
	req.Topics, req.TopicNames = append(req.Topics, topic), append(req.TopicNames, name)
	resp, err := req.RequestWith(t.Context(), c)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		t.Fatalf("delete topic %s: %v", name, err)
	}
}

// CreateTopicOnBrokers creates a topic with one partition, which has these replicas.
func CreateTopicOnBrokers(t testing.TB, c *kgo.Client, name, minInSync string, replicas ...int32) {
	t.Helper()
	req := createTopicRequest(name, map[string]string{"min.insync.replicas": minInSync})
	req.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	sendCreateTopic(t, c, req)
}
