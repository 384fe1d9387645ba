package commitlog

import "time"

// minTrafficSpan keeps Traffic from taking a short burst for a lasting rate.
const minTrafficSpan = time.Minute

// NewestTime returns the greatest timestamp of the local log. ok is false if no record has one.
func (l *Log) NewestTime() (newest time.Time, ok bool, err error) {
	s, logMax, err := l.Reader.segmentWithMaxTimestamp()
	return time.UnixMilli(logMax.timestamp), s != nil, err
}

// Traffic estimates how many offsets the log gets in a period, from those in such a period before NewestTime. If the local log is not
// that old, it assumes the same rate for the rest of the period.
func (l *Log) Traffic(newest time.Time, period time.Duration) (offsets float64, err error) {
	end := l.EndOffset()
	first, firstMS, _, err := l.Reader.OffsetForTimestamp(max(newest.Add(-period).UnixMilli(), 0), end)
	if err != nil || first < 0 {
		return 0, err
	}
	gaps, err := l.Gaps(first)
	if err != nil {
		return 0, err
	}
	offsets = float64(gaps.Between(first, end))
	if first > l.LocalStartOffset() {
		return offsets, nil
	}
	span := max(newest.Sub(time.UnixMilli(firstMS)), minTrafficSpan)
	return offsets * max(float64(period)/float64(span), 1), nil
}
