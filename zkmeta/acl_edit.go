package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ACLEdit is a change of the ACLs of one pattern. They share one znode.
type ACLEdit struct {
	acl.Pattern
	// Edit returns the new ACLs, and must not change the slice old. It is called again if another broker writes at the same time.
	Edit func(old []acl.Entry) []acl.Entry
}

// aclTries is how often a write is tried while other brokers change the same ACLs: one attempt and ten retries.
const aclTries = 11

// Edit changes ACLs and notifies the brokers. It sends the requests for all edits together. Results are in the order of edits. Each
// has the new ACLs, or an error.
//
// A change and its notification are one transaction. Kafka writes them separately, so a crash in between can hide a change from
// the other brokers.
func (s *ACLs) Edit(ctx context.Context, edits []ACLEdit) []PatternACLs {
	results := make([]PatternACLs, len(edits))
	pending := make([]pendingACLEdit, len(edits))
	for i := range edits {
		results[i].Pattern = edits[i].Pattern
		pending[i] = pendingACLEdit{ACLEdit: edits[i], result: &results[i]}
	}
	for try := 1; len(pending) > 0; try++ {
		pending = s.tryEdits(ctx, pending)
		if len(pending) == 0 {
			break
		}
		pause := 100*time.Millisecond + rand.N(50*time.Millisecond) // as in Kafka
		if err := async.Sleep(ctx, pause); err != nil || try == aclTries {
			giveUpACLEdits(pending, err)
			break
		}
	}
	return results
}

type pendingACLEdit struct {
	ACLEdit
	result *PatternACLs
}

// giveUpACLEdits fails edits after their last conflict. ctxErr is nil unless the context has ended.
func giveUpACLEdits(pending []pendingACLEdit, ctxErr error) {
	for _, e := range pending {
		conflict := fmt.Errorf("the ACLs of %s have not changed, because others change them at the same time: try again", aclPath(e.Pattern))
		e.result.Err = errors.Join(ctxErr, conflict)
	}
}

// tryEdits makes one attempt at edits, and fills in their results. It returns the edits to repeat, usually because another broker
// has written in between.
func (s *ACLs) tryEdits(ctx context.Context, pending []pendingACLEdit) (again []pendingACLEdit) {
	changing, writes := s.prepareWrites(ctx, pending)
	if len(writes) == 0 {
		return nil
	}
	// ErrNoNode means that another broker has deleted the node, or that a parent is missing. To be safe, the parents are created.
	parentMissing := false
	for i, r := range s.zk.Do(ctx, s.session, writes...) {
		switch {
		case isConflict(r.Err):
			// Another broker has written, or our own write succeeded and its response was lost. In the
			// second case the edit changes nothing next time.
			again = append(again, changing[i])
			parentMissing = parentMissing || errors.Is(r.Err, session.ErrNoNode)
		case r.Err != nil:
			changing[i].result.Err = r.Err
		}
	}
	if parentMissing {
		s.EnsurePaths(ctx) // its error can be ignored, because the next try would then fail too
	}
	return again
}

// prepareWrites reads the stored ACLs, and applies the edits to them. It returns the edits that change something, and a write for each.
func (s *ACLs) prepareWrites(ctx context.Context, pending []pendingACLEdit) (changing []pendingACLEdit, writes []session.Op) {
	paths := make([]string, len(pending))
	for i, e := range pending {
		paths[i] = aclPath(e.Pattern)
	}
	for i, r := range s.getAll(ctx, paths, nil) {
		e := pending[i]
		missing := errors.Is(r.Err, session.ErrNoNode)
		if r.Err != nil && !missing {
			e.result.Err = r.Err
			continue
		}
		old, err := DecodeACLs(e.Pattern, r.Data)
		if err != nil {
			e.result.Err = err
			continue
		}
		e.result.Entries = e.Edit(old)
		if slices.Equal(e.result.Entries, old) {
			continue
		}
		op, err := aclWrite(e.Pattern, e.result.Entries, missing, r.Stat.Version)
		if err != nil {
			e.result.Err = err
			continue
		}
		changing = append(changing, e)
		writes = append(writes, op)
	}
	return changing, writes
}

// aclWrite returns a multi that writes the ACLs of a pattern and creates the notification. missing means that the node does not
// exist yet. Otherwise version is its version.
func aclWrite(p acl.Pattern, entries []acl.Entry, missing bool, version int32) (op session.Op, err error) {
	data, err := EncodeACLs(entries)
	if err != nil {
		return op, err
	}
	change, err := EncodeACLChange(p)
	if err != nil {
		return op, err
	}
	path := aclPath(p)
	switch {
	case missing:
		op = session.Create(path, data, session.Persistent)
	case len(entries) == 0:
		op = session.Delete(path, version)
	default:
		op = session.Set(path, data, version)
	}
	changes := ACLChanges(p.Kind)
	return session.Multi(op, session.Create(changes.Path+"/"+changes.Prefix, change, session.PersistentSequential)), nil
}
