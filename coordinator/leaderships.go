package coordinator

import (
	"context"
	"fmt"
	"log/slog"
	"maps"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file begins and ends the leaderships of the topic's partitions.

// RoleChange is a change of this broker's role in a partition: it becomes the leader, or stops being it.
type RoleChange struct {
	Partition protocol.TopicPartition
	Epoch     int32 // the leader epoch; after a deletion or a failure the last known one
	Leader    bool  // this broker leads the partition now
	Deleted   bool  // this broker's replica was deleted
}

// RoleChanged is called for every change of this broker's role in any partition, in the
// order of the changes. It does not wait for a partition to be loaded.
func (r *Runtime[M, A]) RoleChanged(e RoleChange) {
	if e.Partition.Topic != r.cfg.Topic {
		return
	}
	if ended := r.changeRole(e); ended != nil {
		n := ended.resign()
		message := fmt.Sprintf("no longer coordinates the %s of a partition", r.cfg.Keys)
		r.logger.Log(context.Background(), levelOf(n), message, "partition", ended.Number, "epoch", e.Epoch, r.cfg.Keys, n)
	}
}

// levelOf returns the log level for a line about a partition with n keys. Empty partitions are
// logged at DEBUG, because a topic usually has 50 partitions and most are often empty.
func levelOf(n int) slog.Level {
	if n == 0 {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// changeRole begins or ends a leadership. If one has ended, it returns that partition, and the
// caller must resign it.
func (r *Runtime[M, A]) changeRole(e RoleChange) (ended *Partition[M, A]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	number := e.Partition.Partition
	newest, known := r.epochs[number]
	isOutdated := known && e.Epoch < newest
	if isOutdated && !e.Deleted { // a deletion applies in any epoch
		return nil
	}
	if e.Deleted {
		delete(r.epochs, number) // a new topic of that name begins with epoch 0
	} else {
		r.epochs[number] = e.Epoch
	}
	led := r.Partitions()
	p := led[number]
	ledBefore := p != nil
	if ledBefore == e.Leader {
		return nil // the role stays the same; a new epoch alone does not end a leadership
	}
	next := maps.Clone(led) // readers use the map without a lock, so it is replaced and not changed
	if ledBefore {
		delete(next, number)
		r.led.Store(&next)
		return p
	}
	begun := r.newPartition(number, e.Epoch)
	next[number] = begun
	r.led.Store(&next) // this comes before the load, which looks the partition up there
	if r.started {     // otherwise the start of the Runtime loads the partition
		r.background.Go(func() { r.load(begun) })
	}
	return nil
}

// Partitions returns the partitions that this broker leads, by number. The map must not be
// changed.
func (r *Runtime[M, A]) Partitions() map[int32]*Partition[M, A] { return *r.led.Load() }

// AwaitLoaded waits until the partitions that this broker leads now are loaded, or ctx ends.
func (r *Runtime[M, A]) AwaitLoaded(ctx context.Context) {
	for _, p := range r.Partitions() {
		select {
		case <-p.served: // it is loaded
		case <-p.ctx.Done(): // its leadership has ended
		case <-ctx.Done():
			return
		}
	}
}
