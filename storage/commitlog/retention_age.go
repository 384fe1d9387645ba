package commitlog

import (
	"errors"
	"io"
	"slices"
	"time"
)

// A damaged time index can make a segment look old. If a leader deleted it, its followers would delete their intact replicas of it
// too. So retention deletes a segment for its age only after it has read the batches that prove it. That takes time, and so holds
// no lock.

// ageCheck reports whether a segment exceeds the time limit.
type ageCheck func(*segment) (bool, error)

// proveAges says which segments are due for their age, as their batches confirm. After an error, the result is still valid for the
// earlier segments. The caller holds no lock.
func (r *Retention) proveAges(now time.Time) (map[*segment]bool, error) {
	limits := r.limits()
	proven := map[*segment]bool{}
	err := r.segments.retryIfReplaced(func([]*segment) error {
		_, err := r.expired(limits, func(s *segment) (bool, error) {
			tooOld, err := r.isProvablyTooOld(s, limits, now)
			proven[s] = tooOld
			return tooOld, err
		})
		if errors.Is(err, errTruncated) { // a truncation may wait long for its disk, so leave the rest to the next run
			return nil
		}
		return err
	})
	return proven, err
}

func (r *Retention) isProvablyTooOld(s *segment, limits retentionLimits, now time.Time) (bool, error) {
	looksOld, err := r.looksTooOld(s, limits, now)
	if !looksOld || err != nil {
		return false, err
	}
	if r.isUnrepairable(s) {
		return r.isTooOldDespiteDamage(s, limits, now)
	}
	_, err = r.confirmMaxTimestamp(s)
	if errors.Is(err, ErrDamaged) { // the log has reported it, and the segment stays until the repair
		return false, nil
	}
	return err == nil, err
}

// isUnrepairable reports whether the segment has damage that no replica can repair.
func (r *Retention) isUnrepairable(s *segment) bool {
	return slices.ContainsFunc(r.knownDamage(), func(d damage) bool { return d.Segment == s.base && d.unrepairable })
}

// isTooOldDespiteDamage keeps an unrepairable segment from staying for ever. No replica has its damaged batches intact, so the
// file's last write stands in for their timestamps.
func (r *Retention) isTooOldDespiteDamage(s *segment, limits retentionLimits, now time.Time) (bool, error) {
	modified, err := s.modified()
	if err != nil || !limits.isExceededAt(modified, now) {
		return false, err
	}
	v, err := r.openView(s)
	if err != nil {
		return false, err
	}
	defer v.close()
	batches := v.verifyFrom(0, s.base)
	defer batches.release()
	for {
		p, err := batches.next()
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		counts := p.batch != nil && !limits.ignoresTimestamp(p.maxTimestamp, now)
		if counts && !limits.isExceededAt(p.maxTimestamp, now) {
			return false, nil
		}
	}
}
