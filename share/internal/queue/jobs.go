package queue

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file reports the unfinished records of a queue to operators. Its functions change nothing, and can take time in proportion
// to the number of jobs.

// Counts has the numbers of unfinished records below End, one for each [JobState].
type Counts struct {
	Available int64 // JobReady: ready for a fetch
	Acquired  int64 // JobAcquired: held by a worker
	Waiting   int64 // JobWaiting: in a back-off
	Archiving int64 // JobDead: their dead letters are not written yet
	BehindKey int64 // JobBehindKey: behind an earlier record with their key
}

// Counts returns the numbers of unfinished records.
func (q *Queue) Counts() Counts {
	due, _ := q.backlog.due(q.now)
	n := Counts{Available: due, Waiting: q.backlog.records - due}
	if q.order != nil {
		n.BehindKey = q.order.index.blockedCount
	}
	for s := range q.spansAndAwaitingKeys() {
		switch s.jobState(q.now) {
		case JobReady:
			n.Available += s.len()
		case JobAcquired:
			n.Acquired += s.len()
		case JobWaiting:
			n.Waiting += s.len()
		case JobDead:
			n.Archiving += s.len()
		}
	}
	return n
}

// spansAndAwaitingKeys iterates in order over the unfinished spans, and then over the records whose keys are not read yet.
func (q *Queue) spansAndAwaitingKeys() iter.Seq[span] {
	return func(yield func(span) bool) {
		for _, s := range q.spans {
			if !s.phase.final() && !yield(s) {
				return
			}
		}
		if q.order == nil {
			return
		}
		for i := range q.order.awaitingKeys {
			u := &q.order.awaitingKeys[i]
			if !yield(u.span(u.First, u.Last)) {
				return
			}
		}
	}
}

// JobState is the state of an unfinished record, as an operator sees it.
type JobState int8

const (
	JobReady     JobState = iota // a fetch can get it; in an ordered queue, its key may not be read yet
	JobAcquired                  // a worker holds it
	JobWaiting                   // it waits for the end of its back-off
	JobBehindKey                 // it waits for an earlier record with its key
	JobDead                      // its dead letter is not written yet
)

func (s *span) jobState(now time.Duration) JobState {
	switch {
	case s.phase == acquired:
		return JobAcquired
	case s.phase == archiving:
		return JobDead
	case s.phase == waiting && s.due > now:
		return JobWaiting
	}
	return JobReady
}

// Job is an unfinished record.
type Job struct {
	Offset     int64
	State      JobState
	Deliveries int16
	Holder     Holder        // set for an acquired job, unless its session has ended
	Since      time.Duration // when an acquired job was delivered
	Due        time.Duration // when the lock or the back-off ends
}

// Jobs returns the first unfinished records from an offset on, in order, and at most limit of them. The function keep selects the
// states to list. The offsets in [End, logEnd) count as ready.
func (q *Queue) Jobs(from, logEnd int64, limit int, keep func(JobState) bool) []Job {
	// Collect from three sources: the spans together with order.awaitingKeys, then the backlog, then the key index. Each source
	// contributes up to limit jobs, because any of them may have all the lowest offsets.
	list := jobList{from: from, keep: keep, now: q.now, gaps: q.Gaps}

	list.room = limit
	for s := range q.spansAndAwaitingKeys() {
		list.addSpan(s)
		if list.room <= 0 {
			break
		}
	}
	list.add(q.end, logEnd-1, Job{State: JobReady}) // these offsets are above all spans, so they share the spans' limit

	list.room = limit
	for e := range q.backlog.from(from) {
		list.addSpan(span{first: e.first, last: e.last(), spanState: spanState{phase: waiting, due: e.due, deliveryCount: e.deliveryCount}})
		if list.room <= 0 {
			break
		}
	}

	list.room = limit
	if q.order != nil && keep(JobBehindKey) {
		records := q.order.index.from(from)
		for i := 0; i < len(records) && list.room > 0; i++ {
			if r := &records[i]; r.state == blocked {
				list.add(r.offset, r.offset, Job{State: JobBehindKey, Deliveries: r.deliveryCount})
			}
		}
	}

	jobs := list.jobs
	slices.SortFunc(jobs, func(a, b Job) int { return cmp.Compare(a.Offset, b.Offset) })
	return jobs[:min(len(jobs), max(limit, 0))]
}

// jobList collects the result of Jobs.
type jobList struct {
	from int64
	keep func(JobState) bool
	now  time.Duration
	gaps record.Gaps
	room int // how many more jobs the list takes
	jobs []Job
}

// add adds a copy of job for each offset from first to last.
func (l *jobList) add(first, last int64, job Job) {
	if !l.keep(job.State) {
		return
	}
	for offset := l.gaps.Skip(max(first, l.from)); offset <= last && l.room > 0; offset = l.gaps.Skip(offset + 1) {
		job.Offset = offset
		l.jobs = append(l.jobs, job)
		l.room--
	}
}

func (l *jobList) addSpan(s span) {
	job := Job{State: s.jobState(l.now), Deliveries: s.deliveryCount, Holder: s.holder, Since: s.acquiredAt}
	if job.State != JobReady {
		job.Due = s.due
	}
	l.add(s.first, s.last, job)
}

// BlockingKey is a key whose first unfinished record blocks later records.
type BlockingKey struct {
	Offset  int64 // the offset of that first record
	Waiting int64 // the number of its records in JobBehindKey, as far as the queue has read their keys
}

// BlockingKeys returns the keys that block the most records, at most limit of them, in descending order.
func (q *Queue) BlockingKeys(limit int) (keys []BlockingKey) {
	if q.order == nil || limit <= 0 {
		return nil
	}
	records := q.order.index.records
	for i := range records {
		if records[i].state != firstOfKey || records[i].next == 0 { // next is 0 if no later record has the key
			continue
		}
		key := BlockingKey{Offset: records[i].offset}
		for range q.order.index.successors(&records[i]) {
			key.Waiting++
		}
		if key.Waiting == 0 { // none of the later records waits any more
			continue
		}
		// Insert the key at its rank. If the list is full, its last key drops out.
		at := len(keys)
		for at > 0 && keys[at-1].Waiting < key.Waiting {
			at--
		}
		if at < limit {
			keys = keys[:min(len(keys), limit-1)]
			keys = slices.Insert(keys, at, key)
		}
	}
	return keys
}
