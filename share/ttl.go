package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// This file lets the records of a queue expire while no member fetches.

const maxExpiryPause = time.Second

// startExpiry lets the oldest records expire. If there may be more, it goes on in a goroutine.
func (p *partition) startExpiry() {
	if p.rules().MessageTTL <= 0 || p.isMirrored() || p.isExpiring.Load() {
		return
	}
	again := p.expireOldest()
	if again {
		p.isExpiring.Store(true)
		p.manager.spawn(p.expireAll)
	}
}

// isMirrored reports whether a mirror copies the topic, or has fenced it because another cluster takes over. That other cluster
// then decides which records expire.
func (p *partition) isMirrored() bool {
	log, err := p.leadership.Log()
	return err == nil && !log.MirrorState().IsOrdinary()
}

// expireAll repeats expireOldest until that has found nothing for some time. The pause grows with each empty result.
//
// One empty result is not enough. An expired record counts towards the group's limit of locked records until its dead letter is
// written. At that limit, expireOldest finds nothing, although more records may have expired.
func (p *partition) expireAll() {
	defer p.isExpiring.Store(false)
	retry := backoff.Policy{First: time.Millisecond, Max: maxExpiryPause}
	pause := retry.First
	for pause < retry.Max {
		if err := async.Sleep(p.ctx, pause); err != nil {
			return
		}
		again := p.expireOldest()
		if again {
			pause = retry.First
		} else {
			pause = retry.Next(pause)
		}
	}
}

// expireOldest finishes some records that are older than the TTL. It reports whether another call may find more.
func (p *partition) expireOldest() (again bool) {
	defer p.step()     // starts the writes that result, after the lock is released
	p.acquiring.Lock() // excludes fetches that acquire records
	defer p.acquiring.Unlock()
	// candidates.Ranges are the offsets that would expire first. Their timestamps are only in the log.
	candidates, rules := p.beginTTLCheck()
	if candidates.NeedsKeys { // an ordered queue must read the keys first
		err := p.addKeys(&candidates, rules)
		return err == nil // with the keys, the next call can go on
	}
	log, err := p.leadership.Log()
	if err != nil || len(candidates.Ranges) == 0 {
		return false
	}
	expired := p.reader.readExpired(log, &candidates, rules)
	if len(expired.Ranges) == 0 {
		return false
	}
	// In an ordered queue, later records of a key are no candidates. findSuccessors adds them to expired if they have expired too,
	// or compaction has removed them. One write then finishes them all.
	p.findSuccessors(log, &candidates, expired, rules)
	p.endTTLCheck(&candidates, expired)
	return true
}
