package zkmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ErrMembershipChanged means that a write found other nodes than it expected. The caller reads them again.
var ErrMembershipChanged = errors.New("zkmeta: the members or their votes have changed")

// keptEvictions is the number of evictions in FailoverPath.
const keptEvictions = 10

// failoverNode is the data of FailoverPath. No decision about data depends on it.
type failoverNode struct {
	Version   int        `json:"version"`
	Evictions []Eviction `json:"evictions"`
}

// Members reads and writes the members of fail-over, their votes and their evictions. A write uses the session
// in which its Membership was read.
type Members struct{ tree }

// Read reads the membership in the current session. w fires when any part of it changes.
func (s *Members) Read(ctx context.Context, w *session.Watch) (*Membership, error) {
	m := &Membership{Session: s.zk.SessionID(), Controller: -1}
	if m.Session == 0 {
		return nil, fmt.Errorf("read the members: %w", session.ErrExpired)
	}
	z := s.inSession(m.Session)
	// The epoch is read before the controller. So if the epoch is still the same later, no other broker was elected.
	r := z.zk.Do(ctx, m.Session,
		session.Exists(ControllerEpochPath, w), session.Get(ControllerPath, w), session.Exists(BrokerIDsPath, nil),
		session.Exists(FailoverPath, w), session.Get(FailoverPath, nil), session.Children(FailoverPath, w))
	for _, each := range r {
		if each.Err != nil && !errors.Is(each.Err, session.ErrNoNode) {
			return nil, fmt.Errorf("read the members: %w", each.Err)
		}
	}
	epoch, controller, ids, parent, children := r[0], r[1], r[2], r[4], r[5].Children
	m.controllerEpochVersion, m.AsOf, m.version = epoch.Stat.Version, ids.Stat.Pzxid, parent.Stat.Version
	if reg, err := DecodeController(controller.Data); err == nil {
		m.Controller = reg.BrokerID
	}
	var node failoverNode
	if json.Unmarshal(parent.Data, &node) == nil {
		m.Evictions = node.Evictions
	}
	if err := readFailoverChildren(ctx, z, m, children); err != nil {
		return nil, err
	}
	live, unreadable, err := (&Brokers{tree: z}).List(ctx, w, w)
	m.Brokers, m.Unreadable = live, len(unreadable) > 0
	return m, err
}

// List reads only the members. w fires when one of them leaves.
func (s *Members) List(ctx context.Context, w *session.Watch) ([]Member, error) {
	names, err := s.children(ctx, FailoverPath, w)
	if err != nil {
		return nil, fmt.Errorf("list the members: %w", err)
	}
	var m Membership
	err = readFailoverChildren(ctx, s.tree, &m, names)
	return m.Members, err
}

func readFailoverChildren(ctx context.Context, z tree, m *Membership, names []string) error {
	slices.Sort(names)
	for i, r := range z.getAll(ctx, pathsBelow(FailoverPath, names), nil) {
		if r.Err == nil {
			m.add(names[i], r)
		} else if !errors.Is(r.Err, session.ErrNoNode) {
			return fmt.Errorf("read the members: %w", r.Err)
		}
	}
	return nil
}

// Join makes a registration a member, in place of the broker's earlier ones.
func (s *Members) Join(ctx context.Context, m *Membership, id MemberID) error {
	if err := s.inSession(m.Session).ensurePath(ctx, FailoverPath); err != nil {
		return fmt.Errorf("become a member: %w", err)
	}
	return s.write(ctx, m, "become a member", append(deleteMembers(m, id.Broker), session.Create(id.path(), nil, session.Ephemeral))...)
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
	_, err := s.do1(ctx, session.Delete(id.path(), 0))
	if err != nil && !isConflict(err) {
		return fmt.Errorf("leave the members: %w", err)
	}
	return nil
}

// Vote stores a vote.
func (s *Members) Vote(ctx context.Context, m *Membership, v Vote) error {
	return s.write(ctx, m, "vote", session.Create(v.path(), []byte(v.Evidence), session.Ephemeral))
}

// Withdraw deletes a vote.
func (s *Members) Withdraw(ctx context.Context, m *Membership, v Vote) error {
	return s.write(ctx, m, "withdraw a vote", session.Delete(v.path(), session.AnyVersion))
}

// Evict deletes a member's registration, and /controller if the member is the controller. It does nothing if a
// vote, an active member or the controller has changed since m was read, or if another eviction came first.
//
// The version of a registration proves nothing, because all have the same. The member's node protects a later
// registration: a broker calls Leave before it registers again.
func (s *Members) Evict(ctx context.Context, m *Membership, e Eviction) error {
	e.TimestampMS = nowMS()
	all := append(slices.Clone(m.Evictions), e)
	data, err := json.Marshal(failoverNode{Version: 1, Evictions: all[max(0, len(all)-keptEvictions):]})
	if err != nil {
		return err
	}
	ops := []session.Op{session.Check(ControllerEpochPath, m.controllerEpochVersion)}
	for _, v := range e.Votes {
		ops = append(ops, session.Check(v.path(), 0))
	}
	for _, member := range m.Active() {
		ops = append(ops, session.Check(member.path(), 0))
	}
	ops = append(ops,
		session.Set(e.Member.path(), nil, 0),
		session.Set(FailoverPath, data, m.version),
		session.Delete(BrokerIDPath(e.Member.Broker), session.AnyVersion))
	if m.Controller == e.Member.Broker {
		ops = append(ops, session.Delete(ControllerPath, session.AnyVersion))
	}
	return s.write(ctx, m, fmt.Sprint("evict broker ", e.Member.Broker), ops...)
}

func (s *Members) write(ctx context.Context, m *Membership, what string, ops ...session.Op) error {
	_, err := s.inSession(m.Session).do1(ctx, session.Multi(ops...))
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
