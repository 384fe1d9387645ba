package zkmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file has the writes of fail-over. A member is an ephemeral node below FailoverPath, and so is a vote. An eviction
// deletes the suspect's registration. It also raises the version of its member node from 0 to 1, which marks the member as
// evicted.
//
// A Membership is a snapshot of these nodes. A write that relies on it is one multi, which fails if the snapshot is outdated in a way
// that matters.

// ErrMembershipChanged means that a write found other nodes than it expected. The caller reads them again.
var ErrMembershipChanged = errors.New("zkmeta: the members or their votes have changed")

// keptEvictions is how many of the latest evictions the data of FailoverPath lists.
const keptEvictions = 10

// failoverNode is the data of FailoverPath. Brokers learn of evictions from it, but the safety of records does not depend on it.
type failoverNode struct {
	Version   int        `json:"version"`
	Evictions []Eviction `json:"evictions"`
}

// Members reads and writes the members of fail-over, their votes and their evictions. A write uses the session
// in which its Membership was read.
type Members struct{ tree }

// List reads the members, without votes and evictions. The watch w fires when a member leaves.
func (s *Members) List(ctx context.Context, w *session.Watch) ([]Member, error) {
	names, err := s.children(ctx, FailoverPath, w)
	if err != nil {
		return nil, fmt.Errorf("list the members: %w", err)
	}
	ids, _ := parseFailoverChildren(names)
	return s.readMembers(ctx, ids)
}

// readMembers leaves out the members whose node does not exist.
func (z tree) readMembers(ctx context.Context, ids []MemberID) (members []Member, err error) {
	paths := make([]string, len(ids))
	for i, id := range ids {
		paths[i] = id.path()
	}
	for i, r := range z.getAll(ctx, paths, nil) {
		if errors.Is(r.Err, session.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			return nil, fmt.Errorf("read the member node of broker %d: %w", ids[i].Broker, r.Err)
		}
		members = append(members, Member{MemberID: ids[i], Session: session.ID(r.Stat.EphemeralOwner), Evicted: r.Stat.Version > 0})
	}
	return members, nil
}

// Join creates the member node for a broker's registration, and deletes the broker's earlier member nodes.
func (s *Members) Join(ctx context.Context, m *Membership, id MemberID) error {
	if err := s.inSession(m.Session).ensurePath(ctx, FailoverPath); err != nil {
		return fmt.Errorf("become a member: %w", err)
	}
	ops := deleteMembers(m, id.Broker)
	ops = append(ops, session.Create(id.path(), nil, session.Ephemeral))
	return s.write(ctx, m, "become a member", ops...)
}

// Remove deletes all member nodes of a broker, also evicted ones.
func (s *Members) Remove(ctx context.Context, m *Membership, broker int32) error {
	return s.write(ctx, m, "remove a member", deleteMembers(m, broker)...)
}

func deleteMembers(m *Membership, broker int32) (ops []session.Op) {
	for _, old := range m.Members {
		if old.Broker == broker {
			ops = append(ops, session.Delete(old.path(), session.AnyVersion))
		}
	}
	return ops
}

// Leave deletes a member's node, unless the member is evicted. Afterwards no eviction of this member can succeed, so
// the broker may stop or register again.
func (s *Members) Leave(ctx context.Context, id MemberID) error {
	_, err := s.doOne(ctx, session.Delete(id.path(), 0)) // an evicted member's node has version 1, so it stays
	if err != nil && !isConflict(err) {                  // a conflict means that the node is gone already, or that the member is evicted
		return fmt.Errorf("leave the members: %w", err)
	}
	return nil
}

// Vote stores a vote. It replaces the voter's earlier vote about the same suspect.
func (s *Members) Vote(ctx context.Context, m *Membership, v Vote) error {
	var ops []session.Op
	for _, old := range m.Votes {
		if old.Voter == v.Voter && old.Suspect == v.Suspect {
			ops = append(ops, session.Delete(old.path(), session.AnyVersion))
		}
	}
	return s.write(ctx, m, "vote", append(ops, session.Create(v.path(), nil, session.Ephemeral))...)
}

// Withdraw deletes a vote.
func (s *Members) Withdraw(ctx context.Context, m *Membership, v Vote) error {
	return s.write(ctx, m, "withdraw a vote", session.Delete(v.path(), session.AnyVersion))
}

// Evict deletes a member's registration, and /controller if the member is the controller. It fails with ErrMembershipChanged if a
// vote, an active member or the controller has changed since m was read, or if another eviction came first.
//
// Evict must not delete a newer registration of the same broker. A check of the node's version would not prevent that, because all
// registrations have the same version. The member node prevents it: a broker deletes its member node (Leave) before it registers
// again. Evict's write to the member node then fails, and with it the whole multi.
func (s *Members) Evict(ctx context.Context, m *Membership, e Eviction) error {
	e.TimestampMS = nowMS()
	all := append(slices.Clone(m.Evictions), e)
	data, err := json.Marshal(failoverNode{Version: 1, Evictions: all[max(0, len(all)-keptEvictions):]})
	if err != nil {
		return err
	}
	ops := checkVotes(m, e.Votes)
	for _, member := range m.Active() {
		ops = append(ops, session.Check(member.path(), 0)) // version 0: the member is still there, and not evicted
	}
	ops = append(ops,
		session.Set(e.Member.path(), nil, 0),       // raises the node's version, which marks the member as evicted
		session.Set(FailoverPath, data, m.version), // fails if another eviction came first
		session.Delete(BrokerIDPath(e.Member.Broker), session.AnyVersion))
	if m.Controller == e.Member.Broker {
		ops = append(ops, session.Delete(ControllerPath, session.AnyVersion))
	}
	return s.write(ctx, m, fmt.Sprint("evict broker ", e.Member.Broker), ops...)
}

// ReplaceController deletes /controller, so that the brokers elect another one. It fails with ErrMembershipChanged if one
// of the votes or the controller has changed since m was read.
func (s *Members) ReplaceController(ctx context.Context, m *Membership, votes []Vote) error {
	ops := checkVotes(m, votes)
	ops = append(ops, session.Delete(ControllerPath, session.AnyVersion))
	return s.write(ctx, m, "replace the controller", ops...)
}

// checkVotes returns the checks that the votes still stand, and that there was no election.
func checkVotes(m *Membership, votes []Vote) []session.Op {
	ops := []session.Op{session.Check(ControllerEpochPath, m.controllerEpochVersion)}
	for _, v := range votes {
		ops = append(ops, session.Check(v.path(), 0)) // nobody writes to a vote's node, so this checks that it exists
	}
	return ops
}

// write sends ops as one multi, in the session of m. Its errors begin with the text "what".
func (s *Members) write(ctx context.Context, m *Membership, what string, ops ...session.Op) error {
	_, err := s.inSession(m.Session).doOne(ctx, session.Multi(ops...))
	switch {
	case isConflict(err):
		return fmt.Errorf("%s: %w: %w", what, ErrMembershipChanged, err)
	case err != nil:
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func isConflict(err error) bool {
	return errors.Is(err, session.ErrNoNode) || errors.Is(err, session.ErrNodeExists) || errors.Is(err, session.ErrBadVersion)
}
