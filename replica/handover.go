package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// A hand-over is a planned move of a leadership to another broker, the successor. It keeps the records that were acknowledged
// with acks=1. The leader first makes new writes with acks=1 wait for its followers. The leadership moves when the successor has
// replicated the earlier records, or when the wait times out. After a time-out, such records can be lost.
//
// This file has the old leader's part. handover_election.go has the exchange between the two brokers in a planned election.

const (
	// maxHandOver is the time that a successor gets to catch up. Then the leadership moves all the same.
	maxHandOver = 5 * time.Second
	// handOverResponseTimeout is how long the other broker may take to respond.
	handOverResponseTimeout = time.Second
	// handOverPoll is the first pause between two polls. Each further pause is longer by this much.
	handOverPoll = 2 * time.Millisecond
)

// HandOver tells this broker, the leader in the given epoch, that the controller has elected a successor. The error wraps
// kerr.OffsetNotAvailable while the successor lacks acknowledged records. Other errors mean that this broker cannot act as the
// leader of that epoch.
func (c *Committer) HandOver(epoch, successor int32) error {
	c.roleState.swapMu.Lock() // keeps the role from changing, or a slow call could undo the hand-over of a later epoch
	defer c.roleState.swapMu.Unlock()
	r := c.roleState.Load()
	if err := r.checkLeader(c.roleState.tp, epoch); err != nil {
		return err
	}
	c.acks.beginHandOver(r.leaderEpoch)
	if !c.acknowledgedRecordsAreOn(r, successor) {
		return fmt.Errorf("%v: broker %d lacks acknowledged records: %w", c.roleState.tp, successor, kerr.OffsetNotAvailable)
	}
	c.acks.finishHandOver(r.leaderEpoch)
	return nil
}

// PrepareStop runs before a stopping broker asks the controller to move its leaderships. It makes all later produces with acks=1
// wait for the in-sync replicas. It returns true when those have the records of all earlier produces, and false if that takes too long.
func (r *Replicas) PrepareStop(ctx context.Context) bool {
	r.shared.stopping.Store(true)
	return awaitReadyForHandOver(ctx, slices.Collect(r.All()))
}

// beforeDeletions does the hand-over for partitions that this broker leads, before a reassignment deletes its replicas. The
// successor may be unknown, because StopReplica can arrive without a LeaderAndIsr. The broker therefore waits for all in-sync
// replicas. One of them may lead already and have stopped fetching, so the wait ends after the short handOverResponseTimeout.
func (h *handOvers) beforeDeletions(ctx context.Context, changes []StopChange) {
	var led []*Partition
	for _, c := range changes {
		if p := h.table.get(c.Partition); p != nil && c.Delete {
			if epoch, leads := p.Leads(); leads && epoch < c.LeaderEpoch { // a later epoch means that the partition has a new leader
				p.Committer.acks.beginHandOver(epoch)
				led = append(led, p)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, handOverResponseTimeout)
	defer cancel()
	awaitReadyForHandOver(ctx, led)
}

// awaitReadyForHandOver waits until any in-sync replica could take over each of the partitions without a loss. It returns false
// if that takes too long.
func awaitReadyForHandOver(ctx context.Context, partitions []*Partition) bool {
	return pollHandOver(ctx, func(context.Context) bool {
		partitions = slices.DeleteFunc(partitions, (*Partition).isReadyForHandOver)
		return len(partitions) == 0
	})
}

func (p *Partition) isReadyForHandOver() bool {
	r := p.roleState.Load()
	if !r.leads() || p.Committer.acks.handOverIsFinished(r.leaderEpoch) {
		return true
	}
	return p.Committer.acknowledgedRecordsAreOn(r, r.maximalISR()...) // the ISR, and the replicas that are being added to it
}

// pollHandOver calls done until it returns true, and reports whether that has happened within maxHandOver.
func pollHandOver(ctx context.Context, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, maxHandOver)
	defer cancel()
	pause := handOverPoll
	for {
		if done(ctx) {
			return true
		}
		if async.Sleep(ctx, pause) != nil {
			return false
		}
		pause += handOverPoll
	}
}
