package tokens

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file has the Manager's background work. It keeps m.tokens, the cache of the tokens, equal to ZooKeeper. On the controller, it
// also deletes expired tokens.

// load makes the cache equal to ZooKeeper. It removes the tokens that ZooKeeper lacks, and reads those that it has.
func (m *Manager) load(ctx context.Context) error {
	ids, err := m.zk.IDs(ctx)
	if err != nil {
		return err
	}
	stored := make(map[string]bool, len(ids))
	for _, id := range ids {
		stored[id] = true
	}
	for _, e := range m.tokens.all() {
		if !stored[e.ID] {
			m.tokens.remove(e.ID)
		}
	}
	return m.read(ctx, ids)
}

// apply rereads the tokens that some broker has changed. The data of each notification is the id of such a token.
func (m *Manager) apply(ctx context.Context, notifications []zkmeta.Notification) error {
	var ids []string
	for _, n := range notifications {
		id := string(n.Data)
		if !validID(id) {
			m.logger.Warn("a change notification names no delegation token", "notification", n.Name)
		} else if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return m.read(ctx, ids)
}

// validID reports whether a text can be the id of a token. The id is also the name of the token's znode.
func validID(id string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	isForbidden := func(r rune) bool { return !strings.ContainsRune(allowed, r) }
	return id != "" && !strings.ContainsFunc(id, isForbidden)
}

func (m *Manager) read(ctx context.Context, ids []string) error {
	read, err := m.zk.Get(ctx, ids)
	if err != nil {
		return err
	}
	for _, t := range read {
		m.updateCopy(t, m.tokens.put)
	}
	return nil
}

// updateCopy passes a token that was read from ZooKeeper to keep, which stores it in the cache. If the token is gone or
// unreadable, updateCopy removes it from the cache instead.
func (m *Manager) updateCopy(t zkmeta.StoredToken, keep func(t zkmeta.DelegationToken, changed int64)) {
	if t.Err == nil {
		keep(t.DelegationToken, t.Changed)
		return
	}
	m.tokens.remove(t.ID)
	if !errors.Is(t.Err, session.ErrNoNode) {
		m.logger.Error("nobody can authenticate with a delegation token that cannot be read", "err", t.Err)
	}
}

// deleteExpired deletes the tokens that have expired. Another broker, whose clock may differ, can renew or delete a token
// at the same time. That broker's change wins, because a token is deleted here only if it is unchanged since it was read.
func (m *Manager) deleteExpired(ctx context.Context) {
	var ids []string
	for _, e := range m.tokens.all() {
		if expired(&e.DelegationToken, time.Now()) {
			ids = append(ids, e.ID)
		}
	}
	deleted, err := m.deleteIfExpired(ctx, ids)
	if err != nil && ctx.Err() == nil {
		m.logger.Warn("cannot delete expired delegation tokens; the next check tries again", "err", err)
	} else if deleted > 0 {
		m.logger.Info("deleted expired delegation tokens", "number", deleted)
	}
}

// deleteIfExpired reads tokens again, because the cache may have missed a renewal, and deletes those that have expired.
func (m *Manager) deleteIfExpired(ctx context.Context, ids []string) (deleted int, deleteErr error) {
	read, err := m.zk.Get(ctx, ids)
	if err != nil {
		return 0, err
	}
	for _, t := range read {
		m.updateCopy(t, m.tokens.update) // unlike put, update does not bring back a token that was deleted meanwhile
		if deleteErr != nil {            // after a failed deletion, delete no more, but go on updating the cache
			continue
		}
		if t.Err != nil || !expired(&t.DelegationToken, time.Now()) {
			continue
		}
		var gone bool
		gone, deleteErr = m.zk.DeleteUnchanged(ctx, t)
		if gone {
			m.tokens.remove(t.ID)
			deleted++
		}
	}
	return deleted, deleteErr
}
