package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Claim identifies a won controller election, and fences the writes of that controller. Each write checks the version of
// /controller_epoch, which every election changes. So a write that reaches ZooKeeper after the next election has no effect.
type Claim struct {
	Session  session.ID
	BrokerID int32
	Epoch    int32
	// EpochZkVersion is the version of /controller_epoch after the election.
	EpochZkVersion int32
}

// Fenced does the writes of one controller term. Each write fails with ErrNotController after another
// broker has been elected, and with session.ErrExpired after the claim's session has ended.
type Fenced struct {
	tree
	claim  Claim
	maxOps int    // the most operations in one multi; maxFencedOps, except in tests
	topics Topics // reads the current state after a write has met a conflict
}

// Limits of the writes that share one multi.
const (
	maxFencedOps   = 64
	maxFencedBytes = 64 << 10
)

// write executes ops, in multis that each begin with a check of the claim. Many ops share one multi, which is cheaper: a multi
// is one entry in ZooKeeper's log, and one request for zookeeper.max.in.flight.requests. If one op fails, the multi has done nothing,
// and each of its ops is tried again in a multi of its own.
//
// write returns one result for each op, or else an error: ErrNotController, or the end of the
// session or of ctx. After an error, some of ops may have been done.
func (f *Fenced) write(ctx context.Context, ops []session.Op) ([]session.Result, error) {
	return f.writeGroups(ctx, f.groups(ops))
}

func (f *Fenced) groups(ops []session.Op) (groups [][]session.Op) {
	for len(ops) > 0 {
		n := fencedGroup(ops, f.maxOps)
		groups = append(groups, ops[:n])
		ops = ops[n:]
	}
	return groups
}

// writeGroups does the work of write with one multi for each group. It sends them all without waiting
// for responses, and ZooKeeper does them in this order.
func (f *Fenced) writeGroups(ctx context.Context, groups [][]session.Op) ([]session.Result, error) {
	multis := make([]session.Op, len(groups))
	for i, group := range groups {
		check := session.Check(ControllerEpochPath, f.claim.EpochZkVersion)
		multis[i] = session.Multi(append([]session.Op{check}, group...)...)
	}
	var results []session.Result
	for i, r := range f.zk.Do(ctx, f.session, multis...) {
		group := groups[i]
		if errors.Is(r.Err, session.ErrTooLarge) && len(group) == 1 {
			results = append(results, r)
			continue
		}
		// r.Multi has the result of the check, and then those of the group. It lacks them if the request has failed as a whole.
		if len(r.Multi) != 1+len(group) {
			return nil, r.Err
		}
		checkErr := r.Multi[0].Err
		if errors.Is(checkErr, session.ErrBadVersion) || errors.Is(checkErr, session.ErrNoNode) {
			return nil, fmt.Errorf("epoch %d of controller %d: %w", f.claim.Epoch, f.claim.BrokerID, ErrNotController)
		}
		if checkErr != nil && !errors.Is(checkErr, session.ErrRolledBack) { // rolled back: the check passed, but an op failed
			return nil, checkErr
		}
		opResults := r.Multi[1:]
		if r.Err != nil && len(group) > 1 { // one op has failed, and has rolled back the rest of the group
			var err error
			oneByOne := slices.Collect(slices.Chunk(group, 1))
			opResults, err = f.writeGroups(ctx, oneByOne)
			if err != nil {
				return nil, err
			}
		}
		for _, o := range opResults {
			// If the multi was sent again after a lost connection, its first attempt may have done this op. The caller must know
			// that.
			o.Resent = o.Resent || r.Resent
			results = append(results, o)
		}
	}
	return results, nil
}

// fencedGroup returns how many of ops share the next multi. It is at least one.
func fencedGroup(ops []session.Op, most int) int {
	size := 0
	for i := range min(len(ops), most) {
		size += ops[i].Size()
		if i > 0 && size > maxFencedBytes {
			return i
		}
	}
	return min(len(ops), most)
}

func (f *Fenced) writeOne(ctx context.Context, op session.Op) (session.Result, error) {
	results, err := f.write(ctx, []session.Op{op})
	if err != nil {
		return session.Result{}, err
	}
	return results[0], results[0].Err
}

// deleteAll deletes nodes. A missing node is not an error.
func (f *Fenced) deleteAll(ctx context.Context, paths []string) error {
	ops := make([]session.Op, len(paths))
	for i, path := range paths {
		ops[i] = session.Delete(path, session.AnyVersion)
	}
	results, err := f.write(ctx, ops)
	if err != nil {
		return err
	}
	for _, r := range results {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return r.Err
		}
	}
	return nil
}
