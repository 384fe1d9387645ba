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
// metadata, which some clients do only every few seconds. ConsumerEpoch and AwaitEpoch avoid such errors where that is safe.
// A fetch with an outdated epoch must still fail, but checkConsumer marks its error, so that the client can recover sooner.
//
// A role also has the broker's "tenure": the epochs in which the broker has led the partition most recently.

// ErrEpochEnded is wrapped together with kerr.FencedLeaderEpoch if this broker was the leader in the consumer's epoch.
var ErrEpochEnded = errors.New("the leadership of that epoch has ended")

// tenure is the current or last range of consecutive epochs in which this broker has led a partition. The zero value is empty.
type tenure struct {
	first, end int32     // end is the first epoch after the range
	ended      time.Time // zero while this broker leads
}

func (t tenure) has(epoch int32) bool { return t.first <= epoch && epoch < t.end }

// checkConsumer returns an error if the role cannot serve a consumer's fetch with this leader epoch. If the epoch is outdated,
// but this broker was the leader in it, the error also wraps ErrEpochEnded. The handler of the fetch then chooses an error code
// with which the client goes on at once. needLeader is false if a follower may serve the fetch.
//
// A fetch with an outdated epoch is refused even if this broker has led ever since, because serving it is not safe. librdkafka
// may be asking where that epoch has ended, to validate its position. If it gets newer records meanwhile, its position moves beyond
// that end. It then concludes that the log was truncated, and skips what it has prefetched.
func (r *role) checkConsumer(tp protocol.TopicPartition, needLeader bool, epoch int32) error {
	err := r.checkRequest(tp, needLeader, epoch)
	if err != nil && epoch < r.leaderEpoch && r.tenure.has(epoch) {
		return fmt.Errorf("%w: %w", ErrEpochEnded, err)
	}
	return err
}

// ConsumerEpoch returns the leader epoch with which to serve a consumer's OffsetForLeaderEpoch request. epoch is the one that the
// consumer believes to be current. If this broker has led ever since that epoch, nothing was truncated. The result is then the
// partition's present epoch, so that the request is not refused as outdated. Otherwise the result is epoch itself.
func (p *Partition) ConsumerEpoch(epoch int32) int32 {
	if r := p.roleState.Load(); r.leads() && r.tenure.has(epoch) {
		return r.leaderEpoch
	}
	return epoch
}

// LedUntil returns when this broker has stopped leading the partition. It is zero if it leads, or has never led.
func (p *Partition) LedUntil() time.Time { return p.roleState.Load().tenure.ended }

// AwaitEpoch is for a client that has learned of a leader epoch before this broker. It waits until the partition has a role in that
// epoch or a later one. It also returns if the partition is no longer served here, or ctx ends.
func (p *Partition) AwaitEpoch(ctx context.Context, epoch int32) {
	changed := make(roleWatcher, 1)
	const token = 0             // would tell partitions apart, if the watcher had several
	const noChanges Changes = 0 // await neither appends nor commits; a new role notifies every watcher
	p.Watch(changed, token, noChanges)
	defer p.Unwatch(changed, token)
	for {
		r := p.roleState.Load()
		if r.goneErr != nil || r.leaderEpoch >= epoch {
			return
		}
		if err := async.Wait(ctx, changed); err != nil {
			return
		}
	}
}

// roleWatcher gets a signal when a partition may have a new role.
type roleWatcher chan struct{}

// Changed implements Watcher.
func (w roleWatcher) Changed(uint32, bool) func() {
	async.Signal(w)
	return nil
}
