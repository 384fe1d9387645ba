package faults

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/fault"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

const (
	// zooKeeperTimeout limits each use of ZooKeeper, so that requests go on if it hangs.
	zooKeeperTimeout = 5 * time.Second
	retryPause       = 100 * time.Millisecond
)

// List is the cluster's list of faults, with this broker's cache of it. It is safe for concurrent use.
type List struct {
	zk            *zkmeta.Faults
	zooKeeperLost func() bool
	log           *slog.Logger

	// turn is a lock around each use of ZooKeeper. With it, an older list cannot replace a newer one.
	turn *budget.Slots
	copy atomic.Pointer[snapshot]

	watch    *session.Watch
	outdated chan struct{} // signals that the list must be read again
	running  async.Group
}

// snapshot is an immutable copy of the list.
type snapshot struct {
	faults   []fault.Fault
	replaced chan struct{} // closed when there is a newer snapshot
}

// NewList returns a List that must get the events of the session (OnSession).
func NewList(zk *zkmeta.Faults, zooKeeperLost func() bool, log *slog.Logger) *List {
	l := &List{zk: zk, zooKeeperLost: zooKeeperLost, log: log, turn: budget.NewSlots(1), outdated: make(chan struct{}, 1)}
	l.watch = session.NewWatch(func(session.WatchEvent) { async.Signal(l.outdated) })
	l.copy.Store(&snapshot{replaced: make(chan struct{})})
	return l
}

// Start reads the faults, and follows their changes from then on.
func (l *List) Start(ctx context.Context) error {
	all, err := l.Read(ctx)
	if err != nil {
		return err
	}
	l.log.Warn("clients may cause faults and crash this broker, which is only for tests", "setting", fault.EnableSetting)
	for _, f := range all {
		if !f.IsSpent() {
			l.log.Warn("an earlier fault is still in effect; gracchus fault clear ends it", "id", f.ID, "fault", f.String())
		}
	}
	l.running.Go(l.follow)
	return nil
}

// Stop ends the background work.
func (l *List) Stop(ctx context.Context) error { return l.running.StopWithin(ctx) }

// OnSession reads the faults again when a session has ended, and its watch with it.
func (l *List) OnSession(e session.Event) {
	if e.Kind == session.Expired {
		async.Signal(l.outdated)
	}
}

func (l *List) follow(ctx context.Context) {
	for async.Wait(ctx, l.outdated) == nil {
		_, err := l.Read(ctx)
		if err != nil && async.Sleep(ctx, retryPause) == nil {
			l.log.Debug("cannot read the faults; trying again", "err", err)
			async.Signal(l.outdated)
		}
	}
}

// Read returns the faults from ZooKeeper. They are in effect on this broker afterwards. The caller must not change them.
func (l *List) Read(ctx context.Context) ([]fault.Fault, error) {
	err := l.edit(ctx, func(*zkmeta.FaultList) (changed bool) { return false })
	return l.copy.Load().faults, err
}

// Add adds a fault that is normalized. It does nothing if the id is taken, so a client may repeat its request.
func (l *List) Add(ctx context.Context, f fault.Fault, user string) error {
	var isNew, isFull bool
	err := l.edit(ctx, func(list *zkmeta.FaultList) (changed bool) {
		isNew = fault.Index(list.Faults, f.ID) < 0
		isFull = len(list.Faults) >= fault.MaxFaults
		if !isNew || isFull {
			return false
		}
		list.Faults = append(list.Faults, f)
		return true
	})
	if err != nil || !isNew {
		return err
	}
	if isFull {
		return apierror.New(kerr.PolicyViolation, "The cluster has %d faults already, with those that are spent. Clear some.", fault.MaxFaults)
	}
	l.log.Info("added a fault", "id", f.ID, "fault", f.String(), "count", f.Count, "user", user)
	return nil
}

// Clear removes a fault if it exists. The responses that it delays are then sent.
func (l *List) Clear(ctx context.Context, id, user string) error {
	var exists bool
	err := l.edit(ctx, func(list *zkmeta.FaultList) (changed bool) {
		i := fault.Index(list.Faults, id)
		exists = i >= 0
		if exists {
			list.Faults = slices.Delete(list.Faults, i, i+1)
		}
		return exists
	})
	if err == nil && exists {
		l.log.Info("cleared a fault", "id", id, "user", user)
	}
	return err
}

// edit updates the list in ZooKeeper, and then this broker's cache.
func (l *List) edit(ctx context.Context, change func(*zkmeta.FaultList) (changed bool)) error {
	ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
	defer cancel()
	if err := l.turn.Acquire(ctx); err != nil {
		return err
	}
	defer l.turn.Release()
	all, err := l.zk.Update(ctx, l.watch, change)
	if err != nil {
		return err
	}
	old := l.copy.Swap(&snapshot{faults: all, replaced: make(chan struct{})})
	close(old.replaced)
	return nil
}
