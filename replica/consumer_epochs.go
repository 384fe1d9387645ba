package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A consumer learns of a new leader epoch a little before or after a broker does. An error would make it ask for
// metadata, which some clients do only every few seconds. This file avoids such errors where that is safe.

// ErrLeaderMoved is part of a consumer's kerr.FencedLeaderEpoch if this broker led in the consumer's epoch, and does
// not lead now.
var ErrLeaderMoved = errors.New("another broker leads now")

// tenure is the current or last run of epochs in which this broker has led a partition. The zero value has none.
type tenure struct {
	first, end int32     // end is the first epoch after the run
	ended      time.Time // zero while it lasts
}

func (t tenure) has(epoch int32) bool { return t.first <= epoch && epoch < t.end }

// checkConsumer is checkRequest for a consumer. It accepts an old epoch if this broker has led ever since, because
// nothing that the consumer has read was truncated then.
func (r *role) checkConsumer(tp protocol.TopicPartition, needLeader bool, epoch int32) error {
	switch {
	case epoch >= r.leaderEpoch || !r.tenure.has(epoch):
		return r.checkRequest(tp, needLeader, epoch)
	case r.leads():
		return r.checkRequest(tp, needLeader, r.leaderEpoch)
	}
	return fmt.Errorf("%w: %w", ErrLeaderMoved, r.checkRequest(tp, needLeader, epoch))
}

// ConsumerEpoch returns the epoch in which to serve a consumer that names the given one.
func (p *Partition) ConsumerEpoch(epoch int32) int32 {
	if r := p.role.Load(); r.leads() && r.tenure.has(epoch) {
		return r.leaderEpoch
	}
	return epoch
}

// LedUntil returns when this broker has stopped leading the partition. It is zero if it leads, or has never led.
func (p *Partition) LedUntil() time.Time { return p.role.Load().tenure.ended }

// AwaitEpoch waits until the partition has a role in this leader epoch or a later one, is gone, or ctx ends.
func (p *Partition) AwaitEpoch(ctx context.Context, epoch int32) {
	changed := make(roleWatcher, 1)
	p.Watch(changed, 0, 0)
	defer p.Unwatch(changed, 0)
	for {
		if r := p.role.Load(); r.gone != nil || r.leaderEpoch >= epoch || async.Wait(ctx, changed) != nil {
			return
		}
	}
}

// roleWatcher gets a signal when a partition may have a new role.
type roleWatcher chan struct{}

func (w roleWatcher) Changed(uint32, bool) func() {
	async.Signal(w)
	return nil
}
