package state

import (
	"math"
)

// stored is the state of a share-partition that follows from its records.
type stored struct {
	header
	batches batchList
}

// header is what a snapshot has besides its batches. An update has only the snapshot epoch, the
// leader epoch and the start offset.
type header struct {
	snapshotEpoch, stateEpoch, leaderEpoch int32
	startOffset                            int64
	createdMS, writtenMS                   int64
	part                                   part // which part of a snapshot the record is; always noPart in the header of a state in memory
}

// epochNeverRead is the leader epoch of a newly initialized state, which the leader of its partition has not read yet.
const epochNeverRead int32 = -1

func (s *stored) apply(u Update) {
	s.leaderEpoch = max(s.leaderEpoch, u.LeaderEpoch)
	s.startOffset = max(s.startOffset, u.StartOffset)
	s.batches.dropBelow(s.startOffset)
	for _, b := range u.Batches {
		if b.State != Available {
			b.DueMS = 0 // only an available batch has a back-off that ends
		}
		if b.State != Archiving {
			b.Cause = UnknownCause // only an Archiving batch has a cause, which goes into its dead letters
		}
		b.First = max(b.First, s.startOffset)
		if b.First <= b.Last {
			s.batches.put(b)
		}
	}
}

// completeCount returns Kafka's DeliveryCompleteCount: the number of records from the start offset on that are done.
func (s *stored) completeCount() int32 {
	if s.startOffset == NoOffset { // the share-partition has not been fetched yet
		return noCompleteCount
	}
	return int32(min(s.batches.final, math.MaxInt32))
}
