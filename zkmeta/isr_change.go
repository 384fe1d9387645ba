package zkmeta

import "github.com/gracchus-mq/gracchus/protocol"

// ISRChangesPath is the parent of the ISR change notifications. Leaders with an
// inter-broker protocol before 2.7 change an ISR themselves, and then create one.
const ISRChangesPath = "/isr_change_notification"

const isrChangePrefix = "isr_change_"

// EncodeISRChange returns the data of a notification.
func EncodeISRChange(partitions []protocol.TopicPartition) ([]byte, error) {
	return encodePartitionList(partitions)
}

// DecodeISRChange reads a notification. The error is a *MalformedError.
func DecodeISRChange(data []byte) ([]protocol.TopicPartition, error) {
	return decode(ISRChangesPath+"/"+isrChangePrefix, data, readPartitionList)
}
