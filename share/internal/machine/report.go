package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file has the queries of Machine. A query that gets an Input first brings the queue up to date: the queue gives up the
// records that the log has deleted, and ends the locks and back-offs that have expired. That can call for further work, such as
// a write, which Step then starts.

// Report is the state of a share-partition at one moment.
type Report struct {
	sharestatus.Partition // without the topic and the partition's number
	Counters              queue.Counters
}

// Report returns the present state. ok is false if the queue is not loaded, or the broker no longer leads the partition.
func (m *Machine[F, A]) Report(in Input) (r Report, ok bool) {
	defer m.Step(in)
	if m.queue == nil || in.LogErr != nil {
		return r, false
	}
	m.followLogStart(in)
	m.queue.Expire(in.Rules, in.Now)
	origin := m.origin() // the queue's times are durations since this wall-clock time
	neverDelivered := m.queue.Gaps.Between(m.queue.End(), in.LogEnd)
	n := m.queue.Counts()
	c := m.queue.Counters
	r.Counters = c
	r.Partition = sharestatus.Partition{
		StartOffset:    m.queue.Start(),
		EndOffset:      in.LogEnd,
		Ready:          n.Available + neverDelivered,
		Unacknowledged: n.Acquired,
		Waiting:        n.Waiting + n.Archiving + n.BehindKey, // for a retry, for a dead letter's write, or for a record with the same key
		WaitingForKey:  n.BehindKey,
		Accepted:       c.Accepted,
		Redelivered:    c.Redelivered,
		DeadLetters:    c.DeadLetters,
		Discarded:      c.Discarded,
		Lost:           c.Lost,
		Expired:        c.Expired,
		LockTimeouts:   c.TimedOut,
		Limit:          m.blockingLimit(in),
	}
	if offset, since, ok := m.queue.OldestLock(); ok {
		r.OldestLock = &sharestatus.Lock{Offset: offset, SinceMS: origin.Add(since).UnixMilli()}
	}
	if c.Lost > 0 {
		r.LastLossMS = origin.Add(m.losses.last).UnixMilli()
	}
	if next := m.queue.NextRetry(); next != queue.Never {
		// The origin varies by nanoseconds from call to call. Without rounding, the result could jump by a millisecond.
		r.NextRetryMS = origin.Add(next).Round(time.Millisecond).UnixMilli()
	}
	// The queue is blocked if dead letters wait to be written, and the last write has failed.
	if err := m.letters.err; err != nil && n.Archiving > 0 {
		since := origin.Add(m.letters.blockedSince).UnixMilli()
		r.Blocked = &sharestatus.Blocked{Topic: in.Rules.DeadLetterTopic, Letters: n.Archiving, SinceMS: since, Error: err.Error()}
	}
	return r, true
}

// Jobs returns the first unfinished records from an offset on, at most limit of them. It returns only those whose state
// passes the filter keep. Unlike Report, it does not call Step, so one event can have several calls. Call Step after the last one.
func (m *Machine[F, A]) Jobs(from int64, limit int, keep func(queue.JobState) bool, in Input) []queue.Job {
	if m.queue == nil || in.LogErr != nil {
		return nil
	}
	m.followLogStart(in)
	m.queue.Expire(in.Rules, in.Now)
	return m.queue.Jobs(from, in.LogEnd, limit, keep)
}

// BlockingKeys returns the keys that block the most records, at most limit of them, in descending order.
func (m *Machine[F, A]) BlockingKeys(limit int) []queue.BlockingKey {
	if m.queue == nil {
		return nil
	}
	return m.queue.BlockingKeys(limit)
}
