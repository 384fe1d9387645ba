package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Report is the state of a share-partition at one moment.
type Report struct {
	sharestatus.Partition // without the topic and the partition's number
	Counters              queue.Counters
}

// Report returns ok if the queue is loaded, and the broker still leads the partition. zero is the time of
// day at which Input.Now was 0.
func (m *Machine[F, A]) Report(zero time.Time, in Input) (r Report, ok bool) {
	defer m.Step(in)
	if m.queue == nil || in.LogErr != nil {
		return r, false
	}
	m.followLogStart(in)
	n, c := m.queue.Counts(), m.queue.Counters
	r.Counters = c
	r.Partition = sharestatus.Partition{
		StartOffset: m.queue.Start(), EndOffset: in.LogEnd,
		Ready: n.Available + max(0, in.LogEnd-m.queue.End()), Unacknowledged: n.Acquired, Waiting: n.Waiting + n.Letters,
		Accepted: c.Accepted, Redelivered: c.Redelivered, DeadLetters: c.DeadLetters, Discarded: c.Discarded, Lost: c.Lost,
	}
	if c.Lost > 0 {
		r.LastLossMS = zero.Add(m.losses.last).UnixMilli()
	}
	if next := m.queue.NextRetry(); next != queue.Never {
		r.NextRetryMS = zero.Add(next).UnixMilli()
	}
	if err := m.letters.err; err != nil && n.Letters > 0 {
		since := zero.Add(m.letters.blockedSince).UnixMilli()
		r.Blocked = &sharestatus.Blocked{Topic: in.Rules.DeadLetterTopic, Letters: n.Letters, SinceMS: since, Error: err.Error()}
	}
	return r, true
}
