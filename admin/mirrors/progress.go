package mirrors

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Progress says how far the topics that follow are behind the source. A number is −1 if it is unknown, or if no topic follows.
type Progress struct {
	LagRecords  int64
	LagSeconds  int64 // the highest lag of any partition
	Percent     int64 // the share of the source's offsets that are copied
	SecondsLeft int64 // until the lag is gone

	whyUnknown string // why SecondsLeft is unknown, or ""
}

// The reasons why the time left is unknown.
const (
	notMeasured  = "a leader has only just begun"
	notShrinking = "the lag of a leader does not shrink"
)

// maxSecondsLeft is a year. A lag that would last longer does not count as shrinking.
const maxSecondsLeft = 365 * 24 * 3600

// Progress sums up the leaders' reports on their lag.
func (m *Mirror) Progress() Progress {
	var all []mirrorstatus.Partition
	for _, t := range m.Topics {
		if !t.measuresLag() {
			continue
		}
		all = append(all, t.Partitions...)
		if len(t.Partitions) == 0 { // the topic is being created; a placeholder makes the total lag unknown
			all = append(all, mirrorstatus.Partition{State: mirrorstatus.Unknown, SourceEnd: -1})
		}
	}
	sum := Progress{LagRecords: -1, LagSeconds: -1, Percent: -1, SecondsLeft: -1}
	for _, p := range all {
		if p.State != mirrorstatus.Unknown {
			sum.LagSeconds = max(sum.LagSeconds, p.LagMS/1000)
		}
	}
	hasUnknownLag := func(p mirrorstatus.Partition) bool { return p.Lag() < 0 }
	if len(all) == 0 || slices.ContainsFunc(all, hasUnknownLag) {
		return sum
	}
	sum.LagRecords = 0
	for _, p := range all {
		sum.LagRecords += p.Lag()
	}
	// A partition with a new leader is "starting" until its first turn to be copied.
	hasStopped := func(p mirrorstatus.Partition) bool {
		return p.State != mirrorstatus.Following && p.State != mirrorstatus.Starting
	}
	if slices.ContainsFunc(all, hasStopped) {
		return sum
	}
	percentMissing := math.Ceil(100 * float64(sum.LagRecords) / float64(max(m.totalOffsets(all), 1))) // rounded up: 100 % means no lag
	sum.Percent = 100 - int64(percentMissing)
	sum.SecondsLeft, sum.whyUnknown = secondsLeftOfSlowest(all)
	return sum
}

// totalOffsets returns the number of offsets that counts as 100 %: the copied ones, and those that are still to copy.
func (m *Mirror) totalOffsets(all []mirrorstatus.Partition) (total int64) {
	for _, p := range all {
		start := max(p.Start, p.SourceStart) // only records that neither cluster has deleted count
		if m.OwnRetention() {
			start = p.SourceStart // the records that this cluster's own retention has deleted count too, as copied
		}
		total += max(p.SourceEnd-start, p.Lag())
	}
	return total
}

// secondsLeftOfSlowest returns the time that the slowest leader needs to catch up, or −1. The leaders copy at the same time.
func secondsLeftOfSlowest(all []mirrorstatus.Partition) (slowest int64, whyUnknown string) {
	byLeader := map[int32][]mirrorstatus.Partition{}
	for _, p := range all {
		byLeader[p.Leader] = append(byLeader[p.Leader], p)
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		seconds, reason := secondsLeft(byLeader[leader])
		if reason != "" {
			return -1, reason
		}
		slowest = max(slowest, seconds)
	}
	return slowest, ""
}

// secondsLeft estimates how long one leader needs to catch up. Its partitions share one bandwidth, and a partition that has
// caught up leaves its share to the others. The estimate therefore divides the total lag by the total rate at which the lag
// shrinks. Both are in bytes, because the record sizes of two topics can differ widely.
func secondsLeft(all []mirrorstatus.Partition) (seconds int64, whyUnknown string) {
	// If LagMS is 0, the leader has copied everything. Any lag in records is then only the replication within this cluster.
	isBehind := func(p mirrorstatus.Partition) bool { return p.LagMS > 0 && p.Lag() > 0 }
	if !slices.ContainsFunc(all, isBehind) {
		return 0, ""
	}
	// A partition's Trend has its average record size (OffsetBytes), and by how many offsets a second its lag shrinks (Gain).
	if slices.ContainsFunc(all, func(p mirrorstatus.Partition) bool { return isBehind(p) && p.Trend == nil }) {
		return 0, notMeasured
	}
	usualSize := averageRecordSize(all)
	var lag, gain float64 // in bytes, and in bytes a second
	for _, p := range all {
		if p.Trend != nil {
			// A partition that has had no records so far gets the average size of the other partitions.
			size := cmp.Or(p.Trend.OffsetBytes, usualSize)
			lag += size * float64(p.Lag())
			gain += size * p.Trend.Gain
		}
	}
	if gain <= 0 || lag/gain > maxSecondsLeft {
		return 0, notShrinking
	}
	return int64(math.Ceil(lag / gain)), ""
}

// averageRecordSize returns the average over the partitions that know their record size, or 0.
func averageRecordSize(all []mirrorstatus.Partition) float64 {
	var sizeSum, sizeCount float64
	for _, p := range all {
		if p.Trend != nil && p.Trend.OffsetBytes > 0 {
			sizeSum += p.Trend.OffsetBytes
			sizeCount++
		}
	}
	return sizeSum / max(sizeCount, 1)
}

// isStuck reports whether the copy has been behind for a minute, and does not catch up.
func (p Progress) isStuck() bool { return p.whyUnknown == notShrinking && p.LagSeconds >= 60 }

// String returns sentences about the lag, and about the progress if the copy is behind. It is empty if nothing is known.
func (p Progress) String() string {
	seconds := text.Count(p.LagSeconds, "second")
	switch {
	case p.LagSeconds < 0:
		return ""
	case p.LagRecords < 0:
		return fmt.Sprintf("The lag is at least %s, and an unknown number of records.", seconds)
	}
	lag := text.Count(p.LagRecords, "record") + " and " + seconds
	switch {
	case p.Percent < 0:
		return fmt.Sprintf("The last known lag is %s.", lag)
	case p.SecondsLeft < 0:
		return fmt.Sprintf("The lag is %s. %d %% of the records are copied. The time left is unknown, because %s.",
			lag, p.Percent, p.whyUnknown)
	case p.SecondsLeft > 0:
		return fmt.Sprintf("The lag is %s. %d %% of the records are copied. The time left is about %s.",
			lag, p.Percent, text.Duration(time.Duration(p.SecondsLeft)*time.Second, " "))
	}
	return fmt.Sprintf("The lag is %s.", lag)
}
