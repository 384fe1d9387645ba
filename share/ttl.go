package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// This file lets the records of a queue expire while no member fetches.

const maxExpiryPause = time.Second

// startExpiry lets the oldest records expire. If there may be more, it goes on in a goroutine.
func (s *sweeper) startExpiry() {
	if s.rules().MessageTTL <= 0 || s.isMirrored() || s.isExpiring.Load() {
		return
	}
	again := s.finder.expireOldest()
	if again {
		s.isExpiring.Store(true)
		s.manager.spawn(s.expireAll)
	}
}

// isMirrored reports whether a mirror copies the topic, or has fenced it because another cluster takes over. That other cluster
// then decides which records expire.
func (s *sweeper) isMirrored() bool {
	log, err := s.leadership.Log()
	return err == nil && !log.MirrorState().IsOrdinary()
}

// expireAll repeats expireOldest until it has found nothing for some time. The pause grows with each empty result.
//
// One empty result is not enough. An expired record counts towards the group's limit of locked records until its dead letter is
// written. At that limit, expireOldest finds nothing, although more records may have expired.
func (s *sweeper) expireAll() {
	defer s.isExpiring.Store(false)
	retry := backoff.Policy{First: time.Millisecond, Max: maxExpiryPause}
	pause := retry.First
	for pause < retry.Max {
		if err := async.Sleep(s.ctx, pause); err != nil {
			return
		}
		again := s.finder.expireOldest()
		if again {
			pause = retry.First
		} else {
			pause = retry.Next(pause)
		}
	}
}

// expireOldest finishes some records that are older than the TTL. It reports whether another call may find more.
func (f *finder) expireOldest() (again bool) {
	defer f.events.step() // starts the writes that result, after the lock is released
	f.mu.Lock()
	defer f.mu.Unlock()
	// candidates.Ranges are the offsets that would expire first. Their timestamps are only in the log.
	candidates, rules := f.events.beginTTLCheck()
	if candidates.NeedsKeys { // an ordered queue must read the keys first
		err := f.addKeys(&candidates, rules)
		return err == nil // with the keys, the next call can go on
	}
	log, err := f.leadership.Log()
	if err != nil || len(candidates.Ranges) == 0 {
		return false
	}
	expired := f.reader.readExpired(log, &candidates, rules)
	if len(expired.Ranges) == 0 {
		return false
	}
	// In an ordered queue, later records of a key are no candidates. findSuccessors adds them to expired if they have expired too,
	// or compaction has removed them. One write then finishes them all.
	f.findSuccessors(log, &candidates, expired, rules)
	f.events.endTTLCheck(&candidates, expired)
	return true
}
