package records

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// acquiredRecords has the records of one partition that a worker has acquired. The worker marks its progress here, and
// newAcknowledgement turns the marks into a request.
type acquiredRecords struct {
	sharePartition
	recordBatches []byte // as in the response
	// ranges has the acquired offsets that are not acknowledged, sorted.
	ranges []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	// Each acquired offset below firstUnfinished is either in processed, or is a gap, which has no record.
	firstUnfinished int64
	processed       []int64 // sorted
	failed          bool    // the processing of the record at firstUnfinished has failed
}

// has reports whether the offset is in one of the acquired ranges.
func (acq *acquiredRecords) has(offset int64) bool {
	_, found := slices.BinarySearchFunc(acq.ranges, offset, func(r kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, offset int64) int {
		nearest := min(max(offset, r.FirstOffset), r.LastOffset)
		return cmp.Compare(nearest, offset)
	})
	return found
}

// The types of acknowledgements, as the protocol numbers them.
const (
	ackGap int8 = iota // the offset has no record
	ackAccept
	ackRelease
	_ // reject
	ackRenew
)

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

// acknowledgements returns the acknowledgements of the finished offsets, and forgets those offsets. It releases a record that has
// failed. With renew, it also renews the locks of the remaining records. accepted is the number of accepted records.
//
// For example, take the range 10-19 with processed = [10, 12], firstUnfinished = 14 and failed set. The result is: accept 10,
// gap 11, accept 12, gap 13, release 14. The range 15-19 remains.
func (acq *acquiredRecords) acknowledgements(renew bool) (acks []ackBatch, accepted int) {
	var list ackList
	accepted = len(acq.processed)
	var remaining []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	for _, r := range acq.ranges {
		// Accept the processed records of this range. The finished offsets before and after them are gaps.
		gapStart := r.FirstOffset
		for len(acq.processed) > 0 && acq.processed[0] <= r.LastOffset {
			offset := acq.processed[0]
			acq.processed = acq.processed[1:]
			list.add(gapStart, offset-1, ackGap)
			list.add(offset, offset, ackAccept)
			gapStart = offset + 1
		}
		list.add(gapStart, min(r.LastOffset, acq.firstUnfinished-1), ackGap)

		// The worker keeps the rest of the range, except for a failed record.
		rest := r
		rest.FirstOffset = max(gapStart, acq.firstUnfinished)
		beginsWithFailed := acq.failed && rest.FirstOffset == acq.firstUnfinished && rest.FirstOffset <= rest.LastOffset
		if beginsWithFailed {
			list.add(rest.FirstOffset, rest.FirstOffset, ackRelease)
			rest.FirstOffset++
		}
		if rest.FirstOffset <= rest.LastOffset {
			if renew {
				list.add(rest.FirstOffset, rest.LastOffset, ackRenew)
			}
			remaining = append(remaining, rest)
		}
	}
	acq.ranges = remaining
	return list, accepted
}

// ackList has acknowledgements in the order of their offsets.
type ackList []ackBatch

// add acknowledges the offsets from first to last, if there are any. It extends the previous entry where it can.
func (l *ackList) add(first, last int64, kind int8) {
	if first > last {
		return
	}
	if n := len(*l); n > 0 {
		previous := &(*l)[n-1]
		if previous.LastOffset == first-1 && previous.AcknowledgeTypes[0] == kind {
			previous.LastOffset = last
			return
		}
	}
	*l = append(*l, ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{kind}})
}

// acknowledgement is a request, and how many records it accepts in each partition.
type acknowledgement struct {
	req      *kmsg.ShareAcknowledgeRequest
	accepted map[sharePartition]int
}

// newAcknowledgement builds the request that acknowledges the finished offsets of all partitions. With renew, the request also
// renews the locks of the remaining records.
func newAcknowledgement(all []*acquiredRecords, renew bool) acknowledgement {
	a := acknowledgement{kmsg.NewPtrShareAcknowledgeRequest(), map[sharePartition]int{}}
	for _, acq := range all {
		acks, accepted := acq.acknowledgements(renew)
		if len(acks) == 0 {
			continue
		}
		a.accepted[acq.sharePartition] = accepted
		if renew && len(acq.ranges) > 0 {
			a.req.IsRenewAck = true
		}
		if n := len(a.req.Topics); n == 0 || a.req.Topics[n-1].TopicID != acq.topicID {
			a.req.Topics = append(a.req.Topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: acq.topicID})
		}
		t := &a.req.Topics[len(a.req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{
			Partition:              acq.partition,
			AcknowledgementBatches: acks,
		})
	}
	return a
}
