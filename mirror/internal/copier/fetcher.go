package copier

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// The loop of a fetcher is the method copy. Each of its partitions is in one of four places:
//
//   - inbox: the Copier has assigned the partition, but the fetcher has not yet compared its log with the source's.
//   - session: the partition is a member of the fetch session (KIP-227), and is being fetched.
//   - paused: the copy has run too far ahead of the followers here, and waits so that they do not drop out of the ISR.
//   - ahead: the partition has a backlog at a distant source, and is fetched over further connections (read_ahead.go).
//
// The Copier owns all fetchers of the mirror.

// sweepInterval is the least time between two runs of sweep.
const sweepInterval = time.Second

// fetcher copies the partitions that one broker of the source leads. It gives a partition back to its
// Copier after any error, and ends when it has none.
type fetcher struct {
	copier *Copier
	route               // the broker's address, and whether this is the slow fetcher
	inbox  []*Partition // guarded by Copier.mu
	// activity records what the fetcher waits for, so that reports can explain why a partition makes no progress.
	activity activity

	// lastSuccessAt is the start time of the last fetch that has succeeded without being throttled. A response in a session leaves
	// out the partitions without news. So a partition that had caught up, and that was left out, was still caught up at that time.
	lastSuccessAt atomic.Pointer[time.Time]

	conn    *source.Conn
	session *session
	paused  []*Partition // partitions that wait for their followers
	ahead   readAhead
	sweptAt time.Time
	pacer   pacing.Pacer // pauses the copy in favour of this broker's producers
	sizes   sizes        // how many bytes a fetch asks for; they shrink while the source sends no records

	// serveClock ticks whenever a partition gets records, and that partition stores the new value in Partition.servedTick. So the
	// partition with the lowest servedTick has waited longest.
	serveClock   int64
	misses       int  // responses in a row that lacked records which the source is known to have
	lastWasEmpty bool // the last response had no records, perhaps because the source had none

	lastReview reviewMark // a review asks the source about the partitions that have got no records for a while
}

func newFetcher(c *Copier, to route) *fetcher {
	f := &fetcher{copier: c, route: to, session: newSession(), sizes: newSizes(), lastReview: reviewMark{at: time.Now()}}
	f.lastSuccessAt.Store(new(time.Time))
	f.activity.begin(awaitsResponse)
	return f
}

// run connects and copies. If the connection fails, it gives all partitions back to the Copier.
func (f *fetcher) run(ctx context.Context) {
	f.copier.running.Add(1) // the running fetchers share f.copier.MemoryBytes
	defer f.copier.running.Add(-1)
	var err error
	f.conn, err = f.copier.source.Connect(ctx, f.address, func(bytes int) { f.giveWay(ctx, bytes) })
	if err == nil {
		defer f.conn.Close()
		defer f.closeExtra()
		err = f.copy(ctx)
	}
	if err != nil && ctx.Err() == nil {
		inbox := f.copier.retire(f)
		f.copier.giveBack(err, slices.Concat(inbox, f.paused, f.ahead.partitions(), f.session.list())...)
	}
}

// copy works until no partition is left, or the connection fails.
func (f *fetcher) copy(ctx context.Context) error {
	for {
		idle := len(f.session.members)+len(f.paused) == 0 && f.ahead.turn == nil
		added, hasWork := f.copier.takeInbox(f, idle)
		if !hasWork {
			return nil
		}
		if err := f.admit(ctx, added); err != nil {
			return err
		}
		f.resumePaused()
		f.readAhead(ctx)
		f.sweep()
		if err := f.review(ctx); err != nil {
			return err
		}
		if err := f.fetch(ctx); err != nil {
			return err
		}
	}
}

// resumePaused returns paused partitions to the session when their followers have caught up.
func (f *fetcher) resumePaused() {
	f.paused = slices.DeleteFunc(f.paused, func(p *Partition) bool {
		if p.closed.Load() {
			return true
		}
		ready := !p.awaitsFollowers()
		if ready {
			f.session.put(p)
		}
		return ready
	})
}

// sweep runs at most once in sweepInterval. It removes the partitions that are closed, or that the Copier's latest metadata shows
// to be outdated. In the others, it deletes the records that the source has deleted (raiseLogStart).
func (f *fetcher) sweep() {
	if time.Since(f.sweptAt) < sweepInterval {
		return
	}
	f.sweptAt = time.Now()
	for _, p := range f.session.members {
		switch outdated := p.checkSourceMetadata(); {
		case p.closed.Load():
			f.session.remove(p)
		case outdated != nil:
			f.drop(p, outdated)
		case p.sourceStart > 0:
			if err := p.raiseLogStart(); err != nil {
				f.drop(p, err)
			}
		}
	}
}

// checkSourceMetadata returns an error if the Copier's latest metadata shows that the partition fetches from an outdated log.
func (p *Partition) checkSourceMetadata() error {
	switch {
	case p.newestEpoch.Load() > p.sourceEpoch: // the fetch may not show this, because a cut-off broker still believes that it leads
		return errors.New("the partition has a new leader at the source")
	case p.replaced.Load():
		// The source has deleted the topic and created it again. A fetch by name does not show this while the new topic has the
		// same end offset as the old one.
		return errors.New("the source has named another id of the topic")
	}
	return nil
}

// drop removes a partition from the session after an error, and gives it back to the Copier.
func (f *fetcher) drop(p *Partition, err error) {
	f.session.remove(p)
	f.copier.giveBack(err, p)
}

// reassign removes a partition from this fetcher, and gives it back to the Copier without an error. The Copier assigns it
// to the right fetcher when Partition.dueAt has come.
func (f *fetcher) reassign(p *Partition) {
	f.session.remove(p)
	p.progress.leave()
	f.copier.enqueue(p)
}

// markServed records that a partition has got records. The next request that starts a session lists it after the partitions that
// have waited longer.
func (f *fetcher) markServed(p *Partition) {
	f.serveClock++
	p.servedTick = f.serveClock
	// A partition that gets no records is taken out of the session for growing pauses (setAside). Start those pauses afresh.
	p.lastSetAsidePause = 0
	f.activity.recordDelivery()
}

func (f *fetcher) giveWay(ctx context.Context, bytes int) { f.copier.giveWay(ctx, &f.pacer, bytes) }
