package pace

import (
	"math"
	"time"
)

// speed chooses the limit of a member: how many records it may hold. It learns from rounds. In a round of size 8, the member begins
// with 8 records, and finishes 8.
//
// A high limit saves requests, and keeps a member busy that runs jobs concurrently. But it withholds records from idle members, and
// their locks may expire. So each round ends with a proposed limit, which two safety caps can then lower.
type speed struct {
	singleRoundTime time.Duration // a low estimate of the length of a round with one record

	// A member with one record at a time occasionally gets two, as a trial of whether it runs jobs concurrently.
	roundsSinceTrial   int // counts only the rounds with one record
	trialsSinceSuccess int // the trials that have begun since the last round that showed concurrency

	slowestJobTime time.Duration // the longest recent time for one record, in rounds in which the member has accepted a record
	failedRecords  int64         // the number of finished records since the last round with an accepted one
}

// endRound returns the limit after the round r. lock is the duration of the group's acquisition locks.
func (s *speed) endRound(r round, took time.Duration, oldLimit int64, lock time.Duration) int64 {
	s.measure(r, took)
	limit := s.proposeLimit(r.size, took, oldLimit)
	if !r.accepted {
		limit = min(limit, s.capWhileFailing(r.size))
	}
	if s.slowestJobTime > 0 {
		limit = min(limit, s.capForLocks(lock))
	}
	return limit
}

// capWhileFailing lets the limit grow only slowly while the member accepts no record. A quick failure says little about the time of a
// job that succeeds.
func (s *speed) capWhileFailing(roundSize int64) int64 {
	const failuresPerRecord = 32
	return max(roundSize, s.failedRecords/failuresPerRecord)
}

// capForLocks returns how many records the member finishes in a quarter of the lock duration, at its slowest recent pace.
func (s *speed) capForLocks(lock time.Duration) int64 { return int64(lock / 4 / s.slowestJobTime) }

func (s *speed) measure(r round, took time.Duration) {
	if r.size == 1 {
		s.measureSingleRound(took)
	}
	if !r.accepted {
		s.failedRecords += r.size
		return
	}
	s.failedRecords = 0
	fadedMaximum := s.slowestJobTime - s.slowestJobTime/8
	s.slowestJobTime = max(took/time.Duration(r.size), fadedMaximum)
}

// measureSingleRound takes the duration of a round with one record. The estimate falls at once, but rises by an eighth at most.
func (s *speed) measureSingleRound(took time.Duration) {
	s.roundsSinceTrial++
	if s.singleRoundTime == 0 {
		s.singleRoundTime = took
	}
	s.singleRoundTime = min(took, s.singleRoundTime+s.singleRoundTime/8)
}

const (
	// A trial comes after roundsBeforeTrial rounds. That number doubles with each trial that fails, at most maxTrialDoublings times.
	roundsBeforeTrial = 32
	maxTrialDoublings = 5
	// maxGrowth is the largest factor by which a limit can grow beyond the size of the last round.
	maxGrowth = 4
)

// proposeLimit returns the limit that a round with this size and duration suggests. The first rule that fits applies:
//
//  1. After a very long round, the member starts again with one record.
//  2. If a trial is due, it begins: the member gets two records.
//  3. If several records took about as long as one, the member gets at least twice as many.
//  4. Otherwise the limit follows from the member's speed, and from the number of jobs that it runs at once.
func (s *speed) proposeLimit(size int64, took time.Duration, oldLimit int64) int64 {
	if took >= resetAfter {
		return 1
	}
	trialIsDue := s.roundsSinceTrial >= roundsBeforeTrial<<s.trialsSinceSuccess // each failed trial doubles the rounds
	if size == 1 && trialIsDue {
		s.roundsSinceTrial = 0
		s.trialsSinceSuccess = min(s.trialsSinceSuccess+1, maxTrialDoublings)
		return 2
	}
	bySpeed := limitForSpeed(size, took)
	aboutOneRecordTime := s.singleRoundTime + s.singleRoundTime/4 // the length of a round with one record, with some tolerance
	if size > 1 && took <= aboutOneRecordTime {
		// The member runs jobs concurrently, or the network dominates the time. More records help in both cases.
		s.trialsSinceSuccess = 0
		atLeastDouble := max(bySpeed, 2*size)
		return min(atLeastDouble, maxGrowth*size)
	}
	// Estimate how many jobs the member runs at once, and give it at least that many. If 8 records took twice as long as one record,
	// it runs about 4.
	concurrentJobs := size * int64(aboutOneRecordTime) / int64(took)
	wanted := max(bySpeed, concurrentJobs)
	// Bound the growth. But a round that was small only because few records were available must not lower the limit.
	ceiling := max(maxGrowth*size, oldLimit)
	return min(wanted, ceiling)
}

// limitForSpeed returns how many records suit a member, given the size and the duration of its last round. The shorter its jobs are,
// the more a request costs in relation to them. So a faster member gets more milliseconds of work at once, in proportion to the
// square root of its speed. Jobs of 25 ms give 25 ms of work, or one record. Jobs of 1 ms give 125 ms of work, or 125 records.
func limitForSpeed(size int64, took time.Duration) int64 {
	const (
		oneRecordJobTime = 25 * time.Millisecond  // a member whose jobs take this long gets one record
		maxWorkTime      = 250 * time.Millisecond // no member gets more work than this at once
	)
	job := float64(took) / float64(size)
	work := min(float64(oneRecordJobTime)*math.Sqrt(float64(oneRecordJobTime)/job), float64(maxWorkTime))
	return int64(work / job)
}
