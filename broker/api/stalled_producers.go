package api

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
)

const (
	// stallCheck is the time between two checks of a producer. librdkafka looks for a coordinator at most once a second,
	// so closing its connection earlier would have no effect.
	stallCheck = time.Second
	// maxStallEntries bounds each map of stalledProducers.
	maxStallEntries = 50_000
)

// stalledProducers wakes producers that wait for a group coordinator which is gone.
//
// After AddOffsetsToTxn, librdkafka sends TxnOffsetCommit to the group coordinator in its cache. Since 2.10 it stops
// connecting to a broker that is missing from a Metadata response, but leaves that broker in the cache. The producer then waits
// without a limit, and looks for another coordinator only when any of its connections opens or closes. No response of a
// broker can make it look.
//
// The transaction coordinator therefore closes the producer's connection if two things are true: the transaction makes no
// progress after AddOffsetsToTxn, and the group's coordinator may have moved since the producer's last commit. A move shows
// as a higher leader epoch of the group's partition of __consumer_offsets. The connection is closed once for each epoch.
// Any client takes this for the normal end of an idle connection.
type stalledProducers struct {
	view  *cluster.View
	limit time.Duration // no transaction is open for longer
	log   *slog.Logger
	lines loglimit.Limit
	seed  maphash.Seed // the keys of the maps are hashes, because names can be long

	mu      sync.Mutex
	watches map[uint64]*stallWatch // by transactional id
	known   map[uint64]int32       // by transactional id and group: the leader epoch that the producer is assumed to know
}

// stallWatch is a transaction between AddOffsetsToTxn and EndTxn.
type stallWatch struct {
	id, pair     uint64 // the keys in watches and known
	partition    protocol.TopicPartition
	epochAtAdd   int32     // the leader epoch at AddOffsetsToTxn
	epochAtCheck int32     // the leader epoch at the previous check
	until        time.Time // by this time, the transaction has certainly timed out
	conn         server.ConnRef
	timer        *time.Timer
}

func newStalledProducers(view *cluster.View, limit time.Duration, log *slog.Logger) *stalledProducers {
	return &stalledProducers{view: view, limit: limit, log: log, seed: maphash.MakeSeed(),
		watches: map[uint64]*stallWatch{}, known: map[uint64]int32{}}
}

// watch begins to check a transaction every stallCheck. It is called when AddOffsetsToTxn has added a group's partition to the
// transaction. ctx ends with the connection.
func (s *stalledProducers) watch(
	ctx context.Context, conn server.ConnRef, transactionalID, group string, partition protocol.TopicPartition,
) {
	epoch := s.leaderEpoch(partition)
	w := &stallWatch{
		id:           maphash.String(s.seed, transactionalID),
		pair:         maphash.Comparable(s.seed, [2]string{transactionalID, group}),
		partition:    partition,
		epochAtAdd:   epoch,
		epochAtCheck: epoch,
		until:        time.Now().Add(s.limit),
		conn:         conn,
	}
	transactionalID = loglimit.Shorten(transactionalID)
	group = loglimit.Shorten(group)
	s.mu.Lock()
	defer s.mu.Unlock()
	if previous := s.watches[w.id]; previous != nil {
		previous.timer.Stop()
	} else if len(s.watches) >= maxStallEntries {
		return // the map is full, so this transaction stays unwatched
	}
	s.watches[w.id] = w
	w.timer = time.AfterFunc(stallCheck, func() {
		closed := s.check(ctx, w)
		if closed && s.lines.Allow() {
			s.log.Info("closed the connection of a waiting producer, so that it looks for its group's coordinator again",
				"transactional_id", transactionalID, "group", group)
		}
	})
}

// ending is called for EndTxn, and ends the watch of the transaction. A producer that commits must have reached the group's
// coordinator. From now on, it therefore counts as knowing the leader epoch that was current at AddOffsetsToTxn.
func (s *stalledProducers) ending(transactionalID string, commit bool) {
	id := maphash.String(s.seed, transactionalID)
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.watches[id]
	if w == nil {
		return
	}
	w.timer.Stop()
	delete(s.watches, id)
	if commit {
		s.remember(w.pair, w.epochAtAdd)
	}
}

// check closes the connection if the producer is stalled, and reports whether it has.
func (s *stalledProducers) check(ctx context.Context, w *stallWatch) (closed bool) {
	stalled := s.updateWatch(ctx, w)
	if stalled {
		w.conn.Close()
	}
	return stalled
}

// updateWatch ends a watch, or schedules its next check.
func (s *stalledProducers) updateWatch(ctx context.Context, w *stallWatch) (stalled bool) {
	epoch := s.leaderEpoch(w.partition)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watches[w.id] != w { // the watch has ended, or was replaced, since the timer fired
		return false
	}
	// A producer without an entry counts as knowing epoch 0. While the partition is in epoch 0, its coordinator has never moved.
	coordinatorMoved := epoch > s.known[w.pair]
	stable := epoch == w.epochAtCheck // the new coordinator has been there for a whole stallCheck
	// Closing an idle connection that never had a Produce request loses nothing.
	stalled = ctx.Err() == nil && coordinatorMoved && stable && w.conn.IsIdleNonProducer(stallCheck/2)
	w.epochAtCheck = epoch
	switch {
	case stalled:
		s.remember(w.pair, epoch)
		delete(s.watches, w.id)
	case ctx.Err() != nil || time.Now().After(w.until):
		delete(s.watches, w.id)
	default:
		w.timer.Reset(stallCheck)
	}
	return stalled
}

// remember stores the leader epoch that a producer knows. If the map is full, it forgets all epochs. A forgotten epoch
// costs at most one needless reconnect.
func (s *stalledProducers) remember(pair uint64, epoch int32) {
	if _, has := s.known[pair]; !has && len(s.known) >= maxStallEntries {
		clear(s.known)
	}
	s.known[pair] = epoch
}

// leaderEpoch returns the partition's leader epoch, or -1 if the partition has no live leader. A producer would find no
// coordinator then.
func (s *stalledProducers) leaderEpoch(tp protocol.TopicPartition) int32 {
	snapshot := s.view.Snapshot()
	if p, exists := snapshot.Partition(tp); exists {
		if _, alive := snapshot.Broker(p.Leader); alive {
			return p.LeaderEpoch
		}
	}
	return -1
}
