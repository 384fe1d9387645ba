package search

import (
	"context"
	"time"
)

// merge moves the readers' messages to the page in the order of their time, until it has limit messages or the time is over.
func (p *Page) merge(ctx context.Context, readers []*reader, limit int, until time.Time) error {
	for len(p.Messages) < limit {
		var best *reader
		for _, r := range readers {
			for len(r.ready) == 0 && !r.ended() {
				if len(p.Messages) > 0 && time.Now().After(until) {
					return nil
				}
				if err := r.fill(ctx); err != nil {
					return err
				}
			}
			if len(r.ready) > 0 && (best == nil || r.before(best)) {
				best = r
			}
		}
		if best == nil {
			return nil
		}
		p.Messages = append(p.Messages, best.take())
		p.seen(best)
	}
	return nil
}

// before reports whether the next message of r comes before that of other.
func (r *reader) before(other *reader) bool {
	if r.back {
		return r.ready[0].Time > other.ready[0].Time
	}
	return r.ready[0].Time < other.ready[0].Time
}

// searchEach searches one partition after the other.
func (p *Page) searchEach(ctx context.Context, readers []*reader, limit int, until time.Time) error {
	for _, r := range readers {
		for !r.ended() {
			if err := r.fill(ctx); err != nil {
				return err
			}
			for len(r.ready) > 0 && len(p.Messages) < limit {
				p.Messages = append(p.Messages, r.take())
			}
			p.seen(r)
			if len(p.Messages) == limit || time.Now().After(until) {
				return nil
			}
		}
	}
	return nil
}

// seen sets the last place that the search has seen.
func (p *Page) seen(r *reader) {
	p.Partition = r.partition
	p.Offset = r.position()
	if !r.back {
		p.Offset-- // going forward, the last offset seen is the one before the position
	}
}
