package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Tokens reads and writes delegation tokens, one znode for each. After a change, it creates a notification, so that all brokers read
// the token again.
type Tokens struct{ tree }

// StoredToken is a delegation token as it was read. After an error it has only its id.
type StoredToken struct {
	DelegationToken
	Changed int64 // the zxid of its last change; a later change has a higher one
	version int32 // of the znode
	// Err is session.ErrNoNode if there is no such token, or a *MalformedError.
	Err error
}

// Changes returns a reader of the notifications of changed tokens.
func (s *Tokens) Changes() *Changes { return s.changes(DelegationTokenChanges) }

// IDs lists the ids of all delegation tokens.
func (s *Tokens) IDs(ctx context.Context) ([]string, error) {
	ids, err := s.children(ctx, delegationTokensPath, nil)
	if err != nil {
		return nil, fmt.Errorf("list the delegation tokens: %w", err)
	}
	return ids, nil
}

// Get reads delegation tokens. Results are in the order of ids.
func (s *Tokens) Get(ctx context.Context, ids []string) ([]StoredToken, error) {
	paths := pathsBelow(delegationTokensPath, ids)
	tokens := make([]StoredToken, len(ids))
	for i, r := range s.getAll(ctx, paths, nil) {
		t := &tokens[i]
		t.Changed = r.Stat.Mzxid
		t.version = r.Stat.Version
		t.Err = r.Err
		if r.Err == nil {
			t.DelegationToken, t.Err = DecodeDelegationToken(ids[i], r.Data)
		} else if !errors.Is(r.Err, session.ErrNoNode) {
			return nil, fmt.Errorf("read a delegation token: %w", r.Err)
		}
		t.ID = ids[i] // also for a token that is missing or malformed
	}
	return tokens, nil
}

// Create stores a new token and notifies all brokers.
func (s *Tokens) Create(ctx context.Context, t DelegationToken) error {
	data, err := t.Encode()
	if err == nil {
		err = s.createRecursive(ctx, delegationTokensPath+"/"+t.ID, data)
	}
	// Ids are random. If the node exists, it is from this call, whose request was sent again after a lost response.
	if err != nil && !errors.Is(err, session.ErrNodeExists) {
		return fmt.Errorf("create a delegation token: %w", err)
	}
	return s.notifyChange(ctx, t.ID)
}

// Update changes a token and notifies all brokers. edit gets the stored token, and may
// be called more than once. If it returns an error, nothing is written. The error wraps
// session.ErrNoNode if there is no such token.
func (s *Tokens) Update(ctx context.Context, id string, edit func(*DelegationToken) error) (StoredToken, error) {
	path := delegationTokensPath + "/" + id
	fail := func(err error) (StoredToken, error) {
		return StoredToken{}, fmt.Errorf("change a delegation token: %w", err)
	}
	for {
		r, err := s.doOne(ctx, session.Get(path, nil))
		if err != nil {
			return fail(err)
		}
		t, err := DecodeDelegationToken(id, r.Data)
		if err != nil {
			return fail(err)
		}
		if err := edit(&t); err != nil {
			return StoredToken{}, err
		}
		data, err := t.Encode()
		if err != nil {
			return fail(err)
		}
		written, err := s.doOne(ctx, session.Set(path, data, r.Stat.Version))
		if errors.Is(err, session.ErrBadVersion) {
			continue // another broker has changed it, or this write was sent twice after a lost response
		}
		if err != nil {
			return fail(err)
		}
		stored := StoredToken{DelegationToken: t, Changed: written.Stat.Mzxid, version: written.Stat.Version}
		return stored, s.notifyChange(ctx, id)
	}
}

// Delete deletes a token and notifies all brokers. A missing token is no error.
func (s *Tokens) Delete(ctx context.Context, id string) error {
	_, err := s.deleteVersion(ctx, id, session.AnyVersion)
	return err
}

// DeleteUnchanged is like Delete, but deletes the token only if it has not changed since t was read. Otherwise it returns false.
func (s *Tokens) DeleteUnchanged(ctx context.Context, t StoredToken) (deleted bool, err error) {
	return s.deleteVersion(ctx, t.ID, t.version)
}

func (s *Tokens) deleteVersion(ctx context.Context, id string, version int32) (deleted bool, err error) {
	_, err = s.doOne(ctx, session.Delete(delegationTokensPath+"/"+id, version))
	if errors.Is(err, session.ErrBadVersion) {
		return false, nil
	}
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return false, fmt.Errorf("delete a delegation token: %w", err)
	}
	return true, s.notifyChange(ctx, id)
}

func (s *Tokens) notifyChange(ctx context.Context, id string) error {
	if err := s.notify(ctx, DelegationTokenChanges, []byte(id)); err != nil {
		return fmt.Errorf("notify the brokers of a changed delegation token: %w", err)
	}
	return nil
}
