package replica

import (
	"slices"
	"time"
)

// The rules in this file are pure functions.

// highWatermark returns the highest offset to which a leader may advance its high watermark. That is the lowest log end among:
//
//   - the leader, with localEnd. This is the end of the records that it may acknowledge, and at most its log end offset leaderEnd.
//   - the followers in maximalISR. This is the ISR plus the replicas that a pending AlterPartition request would add, since the
//     controller may have added them already.
//   - the followers that are about to join the ISR: they do not lag, and admitted allows them to join. Otherwise the high
//     watermark could stay ahead of them for ever.
//
// Kafka does not advance the high watermark while the ISR is smaller than min.insync.replicas.
// The caller checks that with enoughInSync.
func highWatermark(
	localEnd, leaderEnd int64, maximalISR []int32, others []follower, now time.Time, lagMax time.Duration, admitted func(id int32) bool,
) int64 {
	hw := localEnd
	for i := range others {
		f := &others[i]
		if f.end >= hw {
			continue
		}
		if slices.Contains(maximalISR, f.id) {
			hw = f.end
		} else if !f.lags(leaderEnd, now, lagMax) && admitted(f.id) { // it is about to join
			hw = f.end
		}
	}
	return hw
}

// shrinkISR returns the ISR without the members that lag, in the same order, or nil if none
// lags.
func shrinkISR(isr []int32, others []follower, leaderEnd int64, now time.Time, lagMax time.Duration) []int32 {
	var next []int32
	for i := range others {
		f := &others[i]
		if !slices.Contains(isr, f.id) || !f.lags(leaderEnd, now, lagMax) {
			continue
		}
		if next == nil {
			next = slices.Clone(isr)
		}
		next = slices.DeleteFunc(next, func(id int32) bool { return id == f.id })
	}
	return next
}

// canJoinISR reports whether a follower has what every member of the ISR must have: all
// committed records, and all records that existed when the leader's epoch began. The latter
// makes sure that its history is the leader's.
func canJoinISR(f *follower, hw, epochStart int64) bool {
	return f.end >= hw && f.end >= epochStart
}

// enoughInSync reports whether an ISR satisfies min.insync.replicas. A topic with fewer
// replicas than that needs all of them.
func enoughInSync(isr, replicas int, minInSync int32) bool {
	return isr >= min(int(minInSync), replicas)
}
