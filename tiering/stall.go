package tiering

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// stallTime is how long records stay uncommitted before a leader uploads the committed part of their segment.
const stallTime = time.Minute

// stall detects that a leader's records stay uncommitted, which happens when it has too few in-sync replicas. A segment is
// normally uploaded only when all its records are committed. But the followers may be stuck because their disks are full, and
// they can delete only uploaded records. So after a stall, the leader uploads the committed part of the segment.
type stall struct {
	end     int64     // the log end offset when the measurement began
	since   time.Time // when the measurement began, or the last partial upload ended
	uploads int       // partial uploads so far; each doubles the wait, because the next one uploads the same records again
}

// lasts reports whether some records have been uncommitted for too long. end is the log end offset.
func (s *stall) lasts(highWatermark, end int64, now time.Time) bool {
	if highWatermark >= s.end { // all records of the last measurement are committed, so a new one begins
		*s = stall{end: end, since: now}
	}
	wait := backoff.Policy{First: stallTime, Max: math.MaxInt64}.After(s.uploads + 1) // stallTime, doubled s.uploads times
	return now.Sub(s.since) >= wait
}

// noteUpload records that a part of a segment was uploaded.
func (s *stall) noteUpload(now time.Time) {
	s.since = now
	s.uploads++
}
