package state

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Kafka's requests to the share coordinator have the API keys 83 to 87, and initialize, read, write, delete and summarize states. This
// file has what their sender (protocol_client.go) and their receiver (protocol_server.go) both need.
//
// Gracchus extends the requests and responses with three tagged fields:
//
//   - flagTag is described below.
//   - pageTag lets a large state be read in pages.
//   - detailsTag has the fields of a Batch that Kafka lacks. setDetails writes it, and readDetails copies it into the batches.

// flagTag is a tagged field without content. Its meaning depends on its place, and it has a name for each.
const (
	flagTag = 10_000
	// guardedTag is at the top of a request that initializes or writes. It means Request.Guarded: stricter checks keep a late or
	// repeated request from damaging a newer state.
	guardedTag = flagTag
	// resetTag is at the top of a request for summaries, and turns it into OpReset. This is the only request that is not for the
	// coordinator. It tells a partition's leader that the state was replaced or deleted.
	resetTag = flagTag
	// fullTag is in a partition of the response to a write. It means Result.Full: the state is near its size or memory limit.
	fullTag = flagTag
)

// These are short names for kmsg's partitions in requests and responses.
type (
	initializePartition = kmsg.InitializeShareGroupStateRequestTopicPartition
	initializeResult    = kmsg.InitializeShareGroupStateResponseTopicPartition
	readPartition       = kmsg.ReadShareGroupStateRequestTopicPartition
	readResult          = kmsg.ReadShareGroupStateResponseTopicPartition
	writePartition      = kmsg.WriteShareGroupStateRequestTopicPartition
	writeResult         = kmsg.WriteShareGroupStateResponseTopicPartition
	deletePartition     = kmsg.DeleteShareGroupStateRequestTopicPartition
	deleteResult        = kmsg.DeleteShareGroupStateResponseTopicPartition
	summaryPartition    = kmsg.ReadShareGroupStateSummaryRequestTopicPartition
	summaryResult       = kmsg.ReadShareGroupStateSummaryResponseTopicPartition
)

func hasTag(tags *kmsg.Tags, tag uint32) (found bool) {
	_, found = taggedField(tags, tag)
	return found
}

// topic has the fields that a topic has in each of these requests and responses. P is the type of its partitions.
// kmsg has a separate topic type for each message, but all have this underlying type. So the constraint ~topic[P]
// accepts them all, and a conversion to topic[P] gives access to their fields.
type topic[P any] = struct {
	TopicID     [16]byte
	Partitions  []P
	UnknownTags kmsg.Tags
}

// allPartitions iterates over the partitions of topics, each with the id of its topic.
func allPartitions[T ~topic[P], P any](topics []T) iter.Seq2[protocol.TopicID, P] {
	return func(yield func(protocol.TopicID, P) bool) {
		for _, t := range topics {
			t := topic[P](t)
			for _, p := range t.Partitions {
				if !yield(t.TopicID, p) {
					return
				}
			}
		}
	}
}
