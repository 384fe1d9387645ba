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

// ListenerConfig has the callbacks of a Listener, which follows the change notifications below one znode. The callbacks run one at
// a time: first within Start, and later on the listener's goroutine. On that goroutine, a callback that fails is called again.
type ListenerConfig struct {
	// Load reads everything that the notifications are about. Start calls it once. It is
	// called again if notifications were deleted before this broker has read them.
	Load func(ctx context.Context) error
	// Apply gets the notifications that came after Load, each once, oldest first. The list may be empty if the owner has
	// forced the call with [Listener.Again].
	Apply func(ctx context.Context, notifications []Notification) error
	Log   *slog.Logger
}

// Listener keeps a cache of something in ZooKeeper up to date, such as ACLs or delegation tokens. It relies on every writer
// creating a notification for its change.
//
// One goroutine does the work. It is woken by the ZooKeeper watch. It is also woken when a new session begins, because the
// watch has ended with the old one. It always reads everything that is new, so it does not matter how often it is woken.
type Listener struct {
	cfg     ListenerConfig
	changes *Changes
	pending []Notification // read, but not applied yet
	reload  bool           // Load must be called instead of Apply
	again   atomic.Bool    // Apply must be called even if nothing is pending
	watch   *session.Watch
	wake    chan struct{}
	running async.Group

	// The calls of the method read are numbered, so that CatchUp can wait for the next one to begin and succeed.
	mu       sync.Mutex
	begun    int64         // number of the last read that has begun
	applied  int64         // number of the last read that has succeeded
	progress chan struct{} // closed and replaced after each successful read
}

const retryAfter = time.Second

// NewListener returns a listener that becomes the only user of the given Changes. The caller must pass the events of its
// session to OnSession.
func NewListener(changes *Changes, cfg ListenerConfig) *Listener {
	l := &Listener{cfg: cfg, changes: changes, wake: make(chan struct{}, 1), progress: make(chan struct{})}
	l.watch = session.NewWatch(func(session.WatchEvent) { async.Signal(l.wake) })
	return l
}

// OnSession makes the listener look for notifications when a session begins or is resumed.
// It returns at once.
func (l *Listener) OnSession(e session.Event) {
	if e.Kind == session.Connected {
		async.Signal(l.wake)
	}
}

// Again makes the listener call Apply even without a new notification, or Load if that is due. The owner can thus do work of
// its own on the listener's goroutine. Again returns at once.
func (l *Listener) Again() {
	l.again.Store(true)
	async.Signal(l.wake)
}

// CatchUp waits until the listener has applied the notifications that this broker's session wrote before the call.
// The listener must have been started.
func (l *Listener) CatchUp(ctx context.Context) error {
	l.mu.Lock()
	due := l.begun + 1 // the present read may have listed the notifications too early
	l.mu.Unlock()
	async.Signal(l.wake)
	for {
		l.mu.Lock()
		done := l.applied >= due
		progress := l.progress
		l.mu.Unlock()
		if done {
			return nil
		}
		if err := async.Wait(ctx, progress); err != nil {
			return fmt.Errorf("apply the notifications in %s: %w", l.changes.node.Path, err)
		}
	}
}

// Start returns when Load has succeeded. ctx limits only the start.
func (l *Listener) Start(ctx context.Context) error {
	if l.running.Started() {
		return errors.New("zkmeta: listener started twice")
	}
	if err := l.read(ctx); err != nil {
		return err
	}
	l.running.Go(l.run)
	return nil
}

// Stop ends the listener. It may be called without a Start.
func (l *Listener) Stop(ctx context.Context) error {
	if err := l.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stop following %s: %w", l.changes.node.Path, err)
	}
	return nil
}

func (l *Listener) run(ctx context.Context) {
	for async.Wait(ctx, l.wake) == nil {
		err := l.read(ctx)
		switch {
		case err == nil:
			continue
		case ctx.Err() != nil:
			continue
		case errors.Is(err, session.ErrExpired): // the next session wakes the listener
			continue
		}
		l.cfg.Log.Error("cannot follow changes in ZooKeeper", "path", l.changes.node.Path, "err", err, "retry_in", retryAfter)
		if async.Sleep(ctx, retryAfter) == nil {
			async.Signal(l.wake)
		}
	}
}

func (l *Listener) read(ctx context.Context) error {
	l.mu.Lock()
	l.begun++
	number := l.begun
	l.mu.Unlock()
	if err := l.applyChanges(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.applied = number
	close(l.progress)
	l.progress = make(chan struct{})
	return nil
}

// applyChanges applies the changes since the last call, and sets the watch. The watch is set before Load reads, so that no later
// change is missed.
func (l *Listener) applyChanges(ctx context.Context) error {
	found, err := l.changes.Next(ctx, l.watch)
	if err != nil {
		return err
	}
	for _, err := range found.Malformed {
		l.cfg.Log.Warn("a change notification cannot be read", "err", err)
	}
	// found.Missed is set at the first read, and if notifications were deleted unread. l.reload and l.pending are kept until a
	// callback succeeds, because Next does not return the same changes twice.
	l.reload = l.reload || found.Missed
	l.pending = append(l.pending, found.Notifications...)
	again := l.again.Swap(false)
	switch {
	case l.reload:
		err = l.cfg.Load(ctx)
	case again || len(l.pending) > 0:
		err = l.cfg.Apply(ctx, l.pending)
	}
	if err != nil {
		if again {
			l.again.Store(true)
		}
		return err
	}
	l.reload = false
	l.pending = nil
	return nil
}
