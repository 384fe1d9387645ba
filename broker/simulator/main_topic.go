package simulator

import "github.com/gracchus-mq/gracchus/protocol"

// MainTopic is the topic that the producers, consumers and groups of this package use.
const MainTopic = "t"

// MainPartitionCount is the number of partitions of the main topic.
const MainPartitionCount = 3

// OffsetsPartitionCount is the number of partitions that __consumer_offsets must have in a cluster with [Groups].
const OffsetsPartitionCount = 3

// MainPartition returns a partition of the main topic.
func MainPartition(p int32) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: MainTopic, Partition: p}
}

// MainPartitions returns all partitions of the main topic.
func MainPartitions() []protocol.TopicPartition { return Partitions(MainTopic, MainPartitionCount) }

// OffsetsPartitions returns all partitions of __consumer_offsets.
func OffsetsPartitions() []protocol.TopicPartition {
	return Partitions(protocol.ConsumerOffsetsTopic, OffsetsPartitionCount)
}

// Partitions returns the first n partitions of a topic.
func Partitions(topic string, n int32) []protocol.TopicPartition {
	var all []protocol.TopicPartition
	for p := range n {
		all = append(all, protocol.TopicPartition{Topic: topic, Partition: p})
	}
	return all
}
