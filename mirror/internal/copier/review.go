package copier

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A fetcher uses a fetch session. A response says nothing about the partitions ("members") that it leaves out, so one of them may
// fall behind unnoticed. A fetcher therefore asks the source for their offsets in periodic "reviews".

const (
	// reviewInterval is how long a member may get nothing before its fetcher asks the source about it.
	reviewInterval = 10 * time.Second
	// fullReviewEvery says how often a review covers all members: every sixth review does.
	fullReviewEvery = 6
)

// reviewMark describes a fetcher's last review.
type reviewMark struct {
	number int
	at     time.Time
	tick   int64 // the fetcher's count of deliveries (serveClock) at that time
}

// review runs at most once in reviewInterval.
func (f *fetcher) review(ctx context.Context) error {
	previous := f.lastReview
	if time.Since(previous.at) < reviewInterval {
		return nil
	}
	f.lastReview = reviewMark{number: previous.number + 1, at: time.Now(), tick: f.serveClock}

	// Normally ask only about the members that are known to be behind, and have got no records since the previous review.
	members := f.unservedSince(previous.tick)
	noFetchSucceeded := f.lastSuccessAt.Load().Before(previous.at)
	if noFetchSucceeded || f.lastReview.number%fullReviewEvery == 0 {
		members = f.session.list()
	}
	if len(members) == 0 {
		return nil
	}
	_, err := f.refreshAndReassign(ctx, members)
	if slices.ContainsFunc(f.session.list(), (*Partition).isBehind) {
		f.session.reset() // a new session begins with the member that has waited longest
	}
	return err
}

// refreshAndReassign asks the source for the offsets of these members. It removes from the session those that get an error, and those
// that turn out to belong to the broker's other fetcher, the slow or the ordinary one.
func (f *fetcher) refreshAndReassign(ctx context.Context, members []*Partition) (removedAny bool, _ error) {
	queries := make(map[protocol.TopicPartition]source.LogQuery, len(members))
	for _, p := range members {
		queries[p.name] = source.QueryAtEpoch(p.sourceEpoch)
	}
	began := f.activity.begin(awaitsResponse)
	logs, err := f.conn.Logs(ctx, queries)
	if err != nil {
		return false, err
	}
	for _, p := range members {
		theirs := logs[p.name]
		if theirs.Err != nil {
			f.drop(p, theirs.Err)
			removedAny = true
			continue
		}
		p.sourceEnd = theirs.HighWatermark
		p.progress.recordSourceEnd(theirs.HighWatermark, p.fetchOffset, began)
		p.updateSlowUntil(theirs)
		if p.isSlow() != f.isSlow {
			f.reassign(p)
			removedAny = true
		}
	}
	return removedAny, nil
}

// updateSlowUntil marks the partition as slow if the source has its next records only in tiered storage.
func (p *Partition) updateSlowUntil(theirs source.Log) {
	if p.fetchOffset < theirs.LocalStart {
		p.slowUntil = theirs.LocalStart
	}
}
