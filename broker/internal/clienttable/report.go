package clienttable

import (
	"cmp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// Times are seconds since 1970. isRecent reports whether a time is within the period that the table remembers.

// Report returns all applications in no order. It names only the topics for which visible is true. No lock is held
// during the calls of visible.
func (t *Table) Report(at time.Time, visible func(topic string) bool) clientstatus.Report {
	now := at.Unix()
	report, entries := t.readCounts(now)
	for i, a := range entries {
		shown := &report.Applications[i]
		shown.OldRequests = oldRequestNames(a.oldRequests.Load())
		shown.MoreTopics = isRecent(a.topicOmittedAt.Load(), now) // the list of topics is incomplete, for lack of room
		a.reportTopics(shown, now, visible)
	}
	return report
}

// readCounts returns the part of a report that needs the lock, and the entry for each of its applications.
func (t *Table) readCounts(now int64) (clientstatus.Report, []*application) {
	t.mu.Lock()
	defer t.mu.Unlock()
	report := clientstatus.Report{
		UptimeSeconds: age(t.started, now),
		Forgot:        isRecent(t.closed.evictedClosedAt, now), // a disconnected application was dropped early, for lack of memory
		Applications:  make([]clientstatus.Application, 0, len(t.all)),
	}
	entries := make([]*application, 0, len(t.all))
	for _, a := range t.all {
		if !a.isExpired(now) {
			report.Applications = append(report.Applications, a.describe(now))
			entries = append(entries, a)
		}
	}
	return report, entries
}

// describe returns the application's part of a report, without its topics and old requests. It adds up the open and the
// closed connections. The caller holds Table.mu.
func (a *application) describe(now int64) clientstatus.Application {
	sum := a.closedCounts
	activeAt := a.lastCloseAt
	open := 0
	for c := a.first; c != nil; c = c.next {
		sum.in += c.in.Load()
		sum.out += c.out.Load()
		sum.throttled += time.Duration(c.throttled.Load())
		activeAt = max(activeAt, c.seen.Load())
		open++
	}
	return clientstatus.Application{
		Identity:    a.identity,
		Connections: open,
		IdleSeconds: age(activeAt, now),
		BytesIn:     sum.in,
		BytesOut:    sum.out,
		ThrottledMS: sum.throttled.Milliseconds(),
	}
}

// reportTopics adds the topics that the application has recently written and read to its report.
func (a *application) reportTopics(shown *clientstatus.Application, now int64, visible func(string) bool) {
	a.eachTopic(func(name string, use *topicUse) {
		written := use.written.Load()
		read := use.read.Load()
		if !isRecent(max(written, read), now) || !a.table.topicExists(name) {
			return
		}
		if !visible(name) {
			shown.HiddenTopics = true
			return
		}
		if isRecent(written, now) {
			shown.Written = append(shown.Written, clientstatus.Topic{Name: name, IdleSeconds: age(written, now)})
		}
		if isRecent(read, now) {
			shown.Read = append(shown.Read, clientstatus.Topic{Name: name, IdleSeconds: age(read, now)})
		}
	})
	byName := func(a, b clientstatus.Topic) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(shown.Written, byName)
	slices.SortFunc(shown.Read, byName)
}

// age returns the seconds since when. It returns 0 if the clock has been set back.
func age(when, now int64) int64 { return max(now-when, 0) }
