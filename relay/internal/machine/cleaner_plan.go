package machine

import "github.com/gracchus-mq/gracchus/relay/internal/state"

// This file decides how many old segments of a relay partition are worth freeing, given the payloads that the cleaner must first
// move.
//
// The state counts the payloads by zone (state.Usage). A zone is a range of offsets, roughly one segment: when the active segment is
// sealed, the next zone starts.

const (
	// settleMS is how long a sealed segment with payloads is left alone. Most of its waiting
	// records finish in that time, and then need not be moved.
	settleMS = 10_000
	// cleanBackoffMS is the pause after a failure.
	cleanBackoffMS = 30_000
	// planEveryMS limits how often the cleaner looks at the segments.
	planEveryMS = 100
)

// listSegments updates c.segments, at most once in planEveryMS. At the end of each newly sealed segment, it starts the next zone.
func (c *cleaner) listSegments(nowMS int64) {
	if IsInPeriod(nowMS, c.listedAtMS, planEveryMS) {
		return
	}
	previousEnd := int64(-1) // the end of the last segment that an earlier call has seen
	if len(c.segments) > 0 {
		previousEnd = c.segments[len(c.segments)-1].End
	}
	c.segments = c.log.Sealed()
	c.listedAtMS = nowMS
	for _, s := range c.segments {
		if s.End > previousEnd {
			c.state.Usage.StartZone(s.End, nowMS)
		}
	}
}

// plan looks for a new log start offset. The candidates are the ends of the zones that the relay has read completely. If some are
// worth the work, plan stores the highest in c.newStartOffset, and lets the cleaner begin to move payloads.
func (c *cleaner) plan(nowMS int64, e *Effects) {
	if c.listedAtMS != nowMS { // plan only with a list of segments that listSegments has just made
		e.wakeAt(c.listedAtMS + planEveryMS)
		return
	}
	if c.hasFailed && IsInPeriod(nowMS, c.failedAtMS, cleanBackoffMS) {
		e.wakeAt(c.failedAtMS + cleanBackoffMS)
		return
	}
	zones := c.state.Usage.Zones()
	startOffset := zones[0].Base // the state drops the zones that the cleaner has freed
	laterSegments := c.segments
	var freedBytes int64 // the whole size of the segments below the candidate
	var movedBytes int64 // the size of the payloads in them
	for i := 0; i+1 < len(zones) && zones[i+1].Base <= c.state.Position; i++ {
		zone := zones[i]
		nextZone := zones[i+1]
		candidate := nextZone.Base // a zone ends where the next one begins
		sealedAtMS := nextZone.StartedMS
		if zone.Payloads > 0 && IsInPeriod(nowMS, sealedAtMS, settleMS) { // its records may still finish by themselves
			e.wakeAt(sealedAtMS + settleMS)
			return // an earlier candidate that was chosen stays chosen
		}
		var segmentBytes int64
		segmentBytes, laterSegments = sumSegments(laterSegments, startOffset, candidate)
		freedBytes += segmentBytes
		movedBytes += bytesToMove(zone)
		if c.isWorthFreeing(candidate, freedBytes, movedBytes) {
			c.phase = moving
			c.newStartOffset = candidate
		}
	}
}

// bytesToMove estimates how many bytes the cleaner must write to move the payloads of a zone.
func bytesToMove(zone state.Zone) int64 {
	const typicalOverhead = moveOverhead / 2 // moveOverhead is the most that a move adds to a payload
	return zone.Bytes + int64(zone.Payloads)*typicalOverhead
}

// isWorthFreeing reports whether a new start offset frees at least twice as many bytes as the cleaner must write for it.
func (c *cleaner) isWorthFreeing(newStartOffset, freedBytes, movedBytes int64) bool {
	writtenBytes := movedBytes
	if c.journal.checkpointOffset < newStartOffset { // the last checkpoint of the state would be deleted, so a new one is needed
		writtenBytes += c.state.CheckpointBytes()
	}
	return freedBytes > 0 && 2*writtenBytes <= freedBytes
}

// sumSegments returns the size of the segments up to the offset end, and the segments after them. It does not count segments that
// end by startOffset: they were freed before, and only await their deletion.
func sumSegments(segments []Segment, startOffset, end int64) (bytes int64, rest []Segment) {
	for len(segments) > 0 && segments[0].End <= end {
		if segments[0].End > startOffset {
			bytes += segments[0].Bytes
		}
		segments = segments[1:]
	}
	return bytes, segments
}

// backOff keeps the cleaner from planning for the next cleanBackoffMS.
func (c *cleaner) backOff(nowMS int64) {
	c.hasFailed = true
	c.failedAtMS = nowMS
}

// IsInPeriod reports whether less than lengthMS has passed since beganMS. It is false if the clock was set back before beganMS,
// so that such a jump does not prolong a wait.
func IsInPeriod(nowMS, beganMS, lengthMS int64) bool {
	return beganMS <= nowMS && nowMS < beganMS+lengthMS
}
