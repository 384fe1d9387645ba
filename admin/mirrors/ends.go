package mirrors

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// This file tracks the log end offsets of the source. A switch needs them before it lets the copies take writes. The switch calls
// Refresh again and again, and each call returns a Mirror with the source's present ends.
//
// A quietTracker shows that the source's producers have stopped. The switch can also stop the producers itself, with a fence. It sets
// the fence only when a lagTracker shows that the copy is close behind.

// quietTracker has, for each topic, the source's end offsets and the time since which they have not changed.
type quietTracker map[string]seenEnds

type seenEnds struct {
	ends       []int64 // by partition; −1 if unknown
	recordedAt time.Time
}

// trackNotQuiet stores the ends in m, which comes from a Refresh that ran from beganAt to endedAt. It returns the topics
// whose ends are not known to have been unchanged for quietTime.
func (s quietTracker) trackNotQuiet(m *Mirror, beganAt, endedAt time.Time, quietTime time.Duration) (notQuiet Obstacles) {
	for _, t := range m.Topics {
		if t.State != mirrorconfig.Following || len(t.SourceEnds) == 0 {
			continue
		}
		// A Refresh reads the ends at some time while it runs. So as not to overstate the quiet time, count from the end of the
		// Refresh that first saw these ends to the beginning of this one.
		if !slices.Equal(s[t.Name].ends, t.SourceEnds) {
			s[t.Name] = seenEnds{t.SourceEnds, endedAt}
		}
		if beganAt.Sub(s[t.Name].recordedAt) < quietTime {
			notQuiet.add(t.Name, "the source must get no record for %s, so its producers must have stopped", quietTime)
		}
	}
	return notQuiet
}

// smallLag is how far the copy may be behind when the source's producers are stopped with a fence.
const smallLag = 5 * time.Second

// lagTracker has, for each topic, the source's end offsets from a Refresh that is at most about smallLag old.
type lagTracker map[string]seenEnds

// trackLagging returns the partitions of m that have not reached the recorded ends. The other partitions are known to be at most
// about smallLag behind. Afterwards, it records the ends of m for the topics whose recorded ends are missing or too old.
func (r lagTracker) trackLagging(m *Mirror, now time.Time) (all Obstacles) {
	for _, t := range m.Topics {
		seen, isRecorded := r[t.Name]
		if !isRecorded { // the first call compares with the present ends
			seen.ends = t.SourceEnds
		}
		for i, p := range t.Partitions {
			reached := i < len(seen.ends) && seen.ends[i] >= 0 && p.End >= seen.ends[i]
			if t.State == mirrorconfig.Following && !reached {
				all.add(t.partitionName(i), "the copy must be less than %s behind before the source gets its fence", smallLag)
			}
		}
		if !isRecorded || now.Sub(seen.recordedAt) >= smallLag {
			r[t.Name] = seenEnds{t.SourceEnds, now}
		}
	}
	return all
}
