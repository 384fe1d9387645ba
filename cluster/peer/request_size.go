package peer

import "github.com/twmb/franz-go/pkg/kmsg"

// partitionStateBytes is the size of a partition with three replicas in a controller's request, rounded up.
const partitionStateBytes = 56

// expectedSize estimates the encoded size of a request that can have megabytes, and returns 0 for others.
// A buffer that grows step by step would allocate five times as much.
func expectedSize(req kmsg.Request) (size int) {
	switch req := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		for _, t := range req.TopicStates {
			size += len(t.Topic) + (1+len(t.PartitionStates))*partitionStateBytes
		}
	case *kmsg.UpdateMetadataRequest:
		for _, t := range req.TopicStates {
			size += len(t.Topic) + (1+len(t.PartitionStates))*partitionStateBytes
		}
	}
	return size
}
