// Package acls keeps the cluster's ACLs in ZooKeeper, where Kafka keeps them, and caches them in this broker. Package security/acl
// uses the cache to authorize requests, and defines the pattern and the entry of an ACL.
package acls

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Store caches all ACLs, and changes them. Its methods may be called concurrently after Start.
//
// Only one goroutine at a time reads or writes ACLs in ZooKeeper and then updates the cache, so that a late response does not replace
// a newer one. Authorization never waits for that goroutine, because it reads an immutable snapshot.
//
// ZooKeeper keeps literal and prefixed ACLs apart, and each kind has its own notifications of changes. So there is one listener for
// each kind. A listener calls Store.apply with new notifications. It calls Store.load at its start, and if it has missed some.
type Store struct {
	zk        *zkmeta.ACLs
	log       *slog.Logger
	current   atomic.Pointer[acl.Snapshot]
	busy      *budget.Slots            // a semaphore with one slot, held while a goroutine reads or writes ACLs
	loaded    map[acl.PatternKind]bool // the kinds that were loaded at least once; guarded by busy
	listeners [2]*zkmeta.Listener
}

// New returns a store without ACLs. The caller must pass session events to OnSession.
func New(zk *zkmeta.ACLs, policy acl.Policy, log *slog.Logger) *Store {
	s := &Store{zk: zk, log: log, busy: budget.NewSlots(1), loaded: map[acl.PatternKind]bool{}}
	s.current.Store(acl.NewSnapshot(policy))
	for i, kind := range []acl.PatternKind{acl.Literal, acl.Prefixed} {
		s.listeners[i] = zkmeta.NewListener(zk.Changes(kind), zkmeta.ListenerConfig{
			Load:  func(ctx context.Context) error { return s.load(ctx, kind) },
			Apply: func(ctx context.Context, changes []zkmeta.Notification) error { return s.apply(ctx, kind, changes) },
			Log:   log,
		})
	}
	return s
}

// OnSession tells the store that a ZooKeeper session begins or is resumed. It returns at once.
func (s *Store) OnSession(e session.Event) {
	for _, f := range s.listeners {
		f.OnSession(e)
	}
}

// Start reads all ACLs and then follows their changes. If an ACL cannot be read it returns an error,
// because a missing Deny would allow what is forbidden.
func (s *Store) Start(ctx context.Context) error {
	if err := s.zk.EnsurePaths(ctx); err != nil {
		return err
	}
	for _, f := range s.listeners {
		if err := f.Start(ctx); err != nil {
			return err
		}
	}
	s.logNetworks()
	return nil
}

// Stop ends the store.
func (s *Store) Stop(ctx context.Context) error {
	return errors.Join(s.listeners[0].Stop(ctx), s.listeners[1].Stop(ctx))
}

// Snapshot returns the current ACLs.
func (s *Store) Snapshot() *acl.Snapshot { return s.current.Load() }

func (s *Store) load(ctx context.Context, kind acl.PatternKind) error {
	if err := s.busy.Acquire(ctx); err != nil {
		return err
	}
	defer s.busy.Release()
	read, err := s.zk.All(ctx, kind)
	if err != nil {
		return err
	}
	for _, p := range read {
		// An unreadable znode is an error only in the first load. Later, s.update keeps the previous ACLs of that znode.
		if p.Err != nil && !s.loaded[kind] {
			return fmt.Errorf("%w: correct the node or delete it", p.Err)
		}
	}
	former := s.Snapshot().Patterns(&acl.Filter{Type: acl.AnyType, Kind: kind}) // all patterns of this kind in the cache
	s.update(read, former)
	s.loaded[kind] = true
	return nil
}

// apply reads the ACLs of the resource patterns that notifications name, and updates the cache.
func (s *Store) apply(ctx context.Context, kind acl.PatternKind, notifications []zkmeta.Notification) error {
	var patterns []acl.Pattern
	named := map[acl.Pattern]bool{}
	for _, n := range notifications {
		p, err := zkmeta.DecodeACLChange(kind, n.Data)
		if err != nil {
			s.log.Warn("a change of ACLs cannot be read; all ACLs are read again", "err", err)
			return s.load(ctx, kind)
		}
		if !named[p] {
			named[p] = true
			patterns = append(patterns, p)
		}
	}
	if err := s.busy.Acquire(ctx); err != nil {
		return err
	}
	defer s.busy.Release()
	read, err := s.zk.Get(ctx, patterns)
	if err != nil {
		return err
	}
	s.update(read, nil)
	return nil
}

// update stores ACLs from ZooKeeper in the cache. After a full load, the parameter former has the patterns that the cache had before.
// Those that ZooKeeper no longer has are removed. The caller holds s.busy.
func (s *Store) update(read []zkmeta.PatternACLs, former []acl.Pattern) {
	changed := make(map[acl.Pattern][]acl.Entry, len(read))
	for _, p := range former {
		changed[p] = nil // removes the pattern, unless the next loop overrides this
	}
	for _, p := range read {
		if p.Err != nil {
			s.log.Error("ACLs cannot be read; the previous ones stay in effect", "err", p.Err)
			delete(changed, p.Pattern)
			continue
		}
		changed[p.Pattern] = p.Entries
	}
	s.current.Store(s.Snapshot().With(changed))
}
