package mirrors

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// This file watches the source's ends over several refreshes.

// stillness finds out how long the source's ends have not moved.
type stillness map[string]seenEnds

type seenEnds struct {
	ends  []int64
	since time.Time
}

// moving takes a refresh that has run from began to ended. It returns the topics that may have grown within span.
func (s stillness) moving(m *Mirror, began, ended time.Time, span time.Duration) (all Obstacles) {
	for _, t := range m.Topics {
		if t.State != mirrorconfig.Following || len(t.SourceEnds) == 0 {
			continue
		}
		if !slices.Equal(s[t.Name].ends, t.SourceEnds) {
			s[t.Name] = seenEnds{t.SourceEnds, ended}
		}
		if began.Sub(s[t.Name].since) < span {
			all.add(t.Name, "the source must get no record for %s, so its producers must have stopped", span)
		}
	}
	return all
}

// smallLag is how far a copy may be behind when its source gets the fence.
const smallLag = 5 * time.Second

// recentEnds has the source's ends by topic, from a refresh that is at most about smallLag old.
type recentEnds map[string]seenEnds

// behind takes a refresh, and returns the partitions that lack records from before those ends.
func (r recentEnds) behind(m *Mirror, now time.Time) (all Obstacles) {
	for _, t := range m.Topics {
		seen, known := r[t.Name]
		if !known {
			seen.ends = t.SourceEnds
		}
		for i, p := range t.Partitions {
			if t.State == mirrorconfig.Following && (i >= len(seen.ends) || seen.ends[i] < 0 || p.End < seen.ends[i]) {
				all.add(t.partitionName(i), "the copy must be less than %s behind before the source gets its fence", smallLag)
			}
		}
		if now.Sub(seen.since) >= smallLag {
			r[t.Name] = seenEnds{t.SourceEnds, now}
		}
	}
	return all
}
