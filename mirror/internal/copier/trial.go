package copier

import "time"

// A fetcher that reads ahead uses more connections. They help only if the window of TCP limits a single one. They cannot help if the
// limit is the link's bandwidth, a disk or the followers here, or if the estimates of the ranges fail. A fetcher cannot see the cause,
// so it compares its rates with one and with more connections, in a "trial".

const (
	// A trial lasts for at least this time and these ranges, so that TCP's slow start does not decide it.
	trialTime   = 5 * time.Second
	trialRanges = 2 * extraConnections
	// minGain is how much faster a fetcher must copy while it reads ahead.
	minGain = 1.25
)

// trial measures whether reading ahead makes a fetcher faster.
type trial struct {
	singleRate float64 // bytes per second of the last large response before the fetcher began to read ahead

	// What the fetcher has done while it read ahead, since the last verdict.
	bytes  int64 // of all its partitions
	took   time.Duration
	ranges int
}

// addRange counts an appended range, and the time since the one before it.
func (t *trial) addRange(bytes int64, took time.Duration) {
	t.bytes += bytes
	t.took += took
	t.ranges++
}

func (t *trial) isOver() bool { return t.took >= trialTime && t.ranges >= trialRanges }

func (t *trial) hasGained() bool { return float64(t.bytes)/t.took.Seconds() >= minGain*t.singleRate }

// restart begins the next trial against the same single rate.
func (t *trial) restart() { *t = trial{singleRate: t.singleRate} }
