package groups

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A table of endpoints has thousands of entries, and each member gets it many times. To decode them all would take the
// processors away from the broker. So the members only count the partitions in it.

// countingRequest is a heartbeat of version 0 whose response is a countedResponse.
type countingRequest struct {
	*kmsg.StreamsGroupHeartbeatRequest
}

func (countingRequest) ResponseKind() kmsg.Response { return &countedResponse{} }

// countedResponse has a count in place of PartitionsByUserEndpoint.
type countedResponse struct {
	kmsg.StreamsGroupHeartbeatResponse
	listed int // active partitions in the table
}

// ReadFrom lets kmsg decode the fields before the table, which is the last one.
func (r *countedResponse) ReadFrom(src []byte) error {
	b := &kbin.Reader{Src: src}
	skipToTable(b)
	head := src[:len(src)-len(b.Src)]
	for range b.CompactArrayLen() {
		b.CompactBytes() // the host
		b.Uint16()       // the port
		kmsg.SkipTags(b)
		r.listed += countPartitions(b)
		countPartitions(b) // of the standbys
		kmsg.SkipTags(b)
	}
	kmsg.SkipTags(b)
	if err := b.Complete(); err != nil {
		return err
	}
	const nullTable, noTags = 0, 0
	return r.StreamsGroupHeartbeatResponse.ReadFrom(slices.Concat(head, []byte{nullTable, noTags}))
}

func skipToTable(b *kbin.Reader) {
	b.Span(4 + 2)            // the throttle time and the error code
	b.CompactNullableBytes() // the error message
	b.CompactBytes()         // the member id
	b.Span(4 * 4)            // the member epoch, the heartbeat interval, the recovery lag and the interval of task offsets
	for range b.CompactArrayLen() {
		b.Int8()         // the code of a status
		b.CompactBytes() // its detail
		kmsg.SkipTags(b)
	}
	for range 3 { // the active, standby and warm-up tasks
		countPartitions(b)
	}
	b.Int32() // the epoch of the table
}

// countPartitions reads a list of topics or subtopologies with their partitions.
func countPartitions(b *kbin.Reader) (n int) {
	for range b.CompactArrayLen() {
		b.CompactBytes() // the name
		partitions := int(b.CompactArrayLen())
		b.Span(4 * partitions)
		kmsg.SkipTags(b)
		n += partitions
	}
	return n
}
