package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// FollowerConfig has the callbacks of a Follower. They run on one goroutine; during
// Start, on that of its caller. After an error they are called again.
type FollowerConfig struct {
	// Load reads everything that the notifications are about. Start calls it once. It is
	// called again if notifications were deleted before this broker has read them.
	Load func(ctx context.Context) error
	// Apply gets the notifications that came after Load, each once. The oldest is the first. After
	// Again there may be none.
	Apply func(ctx context.Context, notifications []Notification) error
	Log   *slog.Logger
}

// Follower keeps a copy of something in ZooKeeper up to date, such as ACLs or delegation
// tokens: whoever changes it creates a notification.
//
// One goroutine does the work. It is woken by the ZooKeeper watch, and by a new session,
// because that has no watches. It always reads everything that is new, so it does not
// matter how often it is woken.
type Follower struct {
	cfg     FollowerConfig
	changes *Changes
	pending []Notification // not applied yet
	reload  bool           // Load must be called, and then covers pending
	again   atomic.Bool    // Apply must be called even if nothing is pending
	watch   *session.Watch
	wake    chan struct{} // capacity 1
	running async.Group

	mu       sync.Mutex
	begun    int64         // number of the last read that has begun
	applied  int64         // number of the last read that has succeeded
	progress chan struct{} // closed when applied changes
}

// retryAfter is the pause after an error that is not an expired session.
const retryAfter = time.Second

// NewFollower returns a follower that owns changes. The caller must pass the events of its
// session to OnSession.
func NewFollower(changes *Changes, cfg FollowerConfig) *Follower {
	f := &Follower{cfg: cfg, changes: changes, wake: make(chan struct{}, 1), progress: make(chan struct{})}
	f.watch = session.NewWatch(func(session.WatchEvent) { async.Signal(f.wake) })
	return f
}

// OnSession makes the follower look for notifications when a session begins or is resumed.
// It returns at once.
func (f *Follower) OnSession(e session.Event) {
	if e.Kind == session.Connected {
		async.Signal(f.wake)
	}
}

// Again makes the follower call Apply, or Load if that is due. It returns at once.
func (f *Follower) Again() {
	f.again.Store(true)
	async.Signal(f.wake)
}

// CatchUp waits until all notifications have been applied that this broker's session has written
// before the call. The follower must have been started.
func (f *Follower) CatchUp(ctx context.Context) error {
	f.mu.Lock()
	due := f.begun + 1 // the present read may have listed the notifications too early
	f.mu.Unlock()
	async.Signal(f.wake)
	for {
		f.mu.Lock()
		done, progress := f.applied >= due, f.progress
		f.mu.Unlock()
		if done {
			return nil
		}
		if err := async.Wait(ctx, progress); err != nil {
			return fmt.Errorf("apply the notifications in %s: %w", f.changes.node.Path, err)
		}
	}
}

// Start returns when Load has succeeded. ctx limits only the start.
func (f *Follower) Start(ctx context.Context) error {
	if f.running.Started() {
		return errors.New("zkmeta: follower started twice")
	}
	if err := f.read(ctx); err != nil {
		return err
	}
	f.running.Go(f.run)
	return nil
}

// Stop ends the follower. It may be called without a Start.
func (f *Follower) Stop(ctx context.Context) error {
	if err := f.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stop following %s: %w", f.changes.node.Path, err)
	}
	return nil
}

func (f *Follower) run(ctx context.Context) {
	for async.Wait(ctx, f.wake) == nil {
		err := f.read(ctx)
		if err == nil || ctx.Err() != nil || errors.Is(err, session.ErrExpired) {
			continue // a new session wakes it again
		}
		f.cfg.Log.Error("cannot follow changes in ZooKeeper", "path", f.changes.node.Path, "err", err, "retry_in", retryAfter)
		if async.Sleep(ctx, retryAfter) == nil {
			async.Signal(f.wake)
		}
	}
}

// read applies the changes since the last call, and sets the watch. The watch is set before
// Load reads, so that no later change is missed.
func (f *Follower) read(ctx context.Context) error {
	f.mu.Lock()
	f.begun++
	number := f.begun
	f.mu.Unlock()
	found, err := f.changes.Next(ctx, f.watch)
	if err != nil {
		return err
	}
	for _, err := range found.Malformed {
		f.cfg.Log.Warn("a change notification cannot be read", "err", err)
	}
	f.reload = f.reload || found.Missed
	f.pending = append(f.pending, found.Notifications...)
	again := f.again.Swap(false)
	switch {
	case f.reload:
		err = f.cfg.Load(ctx)
	case again || len(f.pending) > 0:
		err = f.cfg.Apply(ctx, f.pending)
	}
	if err != nil {
		if again {
			f.again.Store(true)
		}
		return err
	}
	f.reload, f.pending = false, nil
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = number
	close(f.progress)
	f.progress = make(chan struct{})
	return nil
}
