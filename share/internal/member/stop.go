package member

import (
	"slices"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Stop is the clean stop of a member: the request with which it closes its session. P identifies a share-partition.
//
// The member gives back the records that it has not processed, and these deliveries do not count towards the delivery limit.
// But a worker may fetch once, fail at its first record and exit, again and again. That record must still reach the limit.
// Two members in a row show that it is to blame:
//
//  1. A member stops without finishing the first record that it got from a share-partition: it "abandons" that record. The
//     share-partition remembers that, and reports it as Need.Abandoned (member.go).
//  2. The next new member gets an exclusive delivery from that share-partition. If it abandons that record too, the record is
//     to blame, and this delivery counts.
//
// The caller begins with BeginStop, and reports the finished records with UntrackFirstRecord and Acknowledge. Then it asks
// FailedOffset and AbandonsFirstRecord.
type Stop[P comparable] struct {
	// tracked has a delivery for each share-partition in the member's first response, until the first record of it is finished.
	tracked []PartitionDelivery[P]
	// firstWasExclusive means that the first response was the exclusive delivery of step 2. It had only one record.
	firstWasExclusive bool
}

// BeginStop returns the state of a clean stop. Call UntrackFirstRecord for each of its FirstDeliveries whose first record the member
// no longer holds.
func (m *Machine[F, P]) BeginStop() Stop[P] {
	return Stop[P]{tracked: slices.Clone(m.firstResponse), firstWasExclusive: m.firstWasExclusive}
}

// FirstDeliveries returns a copy of the tracked deliveries.
func (s *Stop[P]) FirstDeliveries() []PartitionDelivery[P] { return slices.Clone(s.tracked) }

// UntrackFirstRecord records that the member has finished its first record of a share-partition, or has lost the lock.
func (s *Stop[P]) UntrackFirstRecord(p P) {
	s.tracked = slices.DeleteFunc(s.tracked, func(r PartitionDelivery[P]) bool { return r.Partition == p })
}

// Acknowledge takes the closing request's acknowledgements for the share-partition p. It untracks the first record if
// they finish it. A release or a renewal does not finish a record.
func (s *Stop[P]) Acknowledge(p P, acks []queue.Ack) {
	s.tracked = slices.DeleteFunc(s.tracked, func(r PartitionDelivery[P]) bool {
		return r.Partition == p && !queue.Unfinished(acks, r.First)
	})
}

// FailedOffset returns the offset in a share-partition whose delivery counts although the member stops, or queue.NoOffset.
func (s *Stop[P]) FailedOffset(p P) int64 {
	if s.firstWasExclusive && s.AbandonsFirstRecord(p) {
		return s.tracked[0].First // the offset of the only record of the exclusive delivery
	}
	return queue.NoOffset
}

// AbandonsFirstRecord reports whether the member stops without having finished its first record of a share-partition.
func (s *Stop[P]) AbandonsFirstRecord(p P) bool {
	return slices.ContainsFunc(s.tracked, func(r PartitionDelivery[P]) bool { return r.Partition == p })
}
