package zkmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// MembershipReader keeps reading the Membership as it changes. It reads five parts, each with its own watch: the controller epoch,
// the controller, the evictions, the children of FailoverPath, and the brokers' registrations. Each read fetches only the parts that
// have changed, so a vote costs each broker one request. Read must not be called concurrently.
type MembershipReader struct {
	zk      *session.Client
	brokers *BrokerList
	last    *Membership // nil if the next read must fetch all parts

	epoch, controller, evictions, children, registrations watchedPart
}

type watchedPart struct {
	watch   *session.Watch
	changed atomic.Bool
}

// NewReader returns a reader that has read nothing yet. The reader calls notify after each change. notify must return at once.
func (s *Members) NewReader(notify func()) *MembershipReader {
	r := &MembershipReader{zk: s.zk}
	mark := func(p *watchedPart) {
		p.changed.Store(true)
		notify()
	}
	for _, p := range []*watchedPart{&r.epoch, &r.controller, &r.evictions, &r.children} {
		p.watch = session.NewWatch(func(session.WatchEvent) { mark(p) })
	}
	// The registrations need no watch here, because the BrokerList sets its own.
	r.brokers = (&Brokers{tree: s.tree}).NewList(func() { mark(&r.registrations) })
	return r
}

// Read returns the membership in the current session. It reflects all completed writes of this session. If nothing has
// changed, it returns the same pointer as before.
func (r *MembershipReader) Read(ctx context.Context) (*Membership, error) {
	z := tree{r.zk, r.zk.SessionID()}
	if z.session == 0 {
		return nil, fmt.Errorf("read the members: %w", session.ErrExpired)
	}
	readAll := r.last == nil || r.last.Session != z.session // a new session has no watches yet
	m := Membership{Session: z.session}
	if !readAll {
		m = *r.last
	}
	// A broker registers before it becomes a member. Reading the members (in children) before the registrations therefore
	// ensures that the registration of a new member is not missed.
	steps := []struct {
		part *watchedPart
		read func(context.Context, tree, *Membership) error
	}{
		{&r.epoch, r.readEpoch},
		{&r.controller, r.readController},
		{&r.evictions, r.readEvictions},
		{&r.children, r.readChildren},
		{&r.registrations, r.readRegistrations},
	}
	anyRead := false
	for _, step := range steps {
		changed := step.part.changed.Swap(false)
		if !changed && !readAll {
			continue
		}
		if err := step.read(ctx, z, &m); err != nil {
			r.last = nil
			return nil, fmt.Errorf("read the members: %w", err)
		}
		anyRead = true
	}
	if anyRead {
		r.last = &m
	}
	return r.last, nil
}

// CatchUp waits until this session's ZooKeeper server has all writes from before the call. The watches for those writes
// have fired by then.
func (r *MembershipReader) CatchUp(ctx context.Context) error {
	const currentSession = 0
	_, err := r.zk.Do1(ctx, currentSession, session.Sync(BrokerIDsPath))
	if err != nil {
		return fmt.Errorf("catch up with ZooKeeper: %w", err)
	}
	return nil
}

// readEpoch reads the version of the node with the controller epoch. Each election changes that version, so a later write can
// check it to make sure that m.Controller is still the latest controller. This relies on readEpoch running before readController.
func (r *MembershipReader) readEpoch(ctx context.Context, z tree, m *Membership) error {
	result, err := z.doOne(ctx, session.Exists(ControllerEpochPath, r.epoch.watch))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return err
	}
	m.controllerEpochVersion = result.Stat.Version
	// Make the next step read the controller: an election creates /controller, and a missing node has no watch that would report that.
	r.controller.changed.Store(true)
	return nil
}

func (r *MembershipReader) readController(ctx context.Context, z tree, m *Membership) error {
	result, err := z.doOne(ctx, session.Get(ControllerPath, r.controller.watch))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return err
	}
	m.Controller = -1
	registration, err := DecodeController(result.Data)
	if err == nil {
		m.Controller = registration.BrokerID
	}
	return nil
}

func (r *MembershipReader) readEvictions(ctx context.Context, z tree, m *Membership) error {
	result, _, err := z.getOrWatch(ctx, FailoverPath, r.evictions.watch)
	if err != nil {
		return err
	}
	var node failoverNode
	if json.Unmarshal(result.Data, &node) != nil {
		node = failoverNode{}
	}
	m.version = result.Stat.Version
	m.Evictions = node.Evictions
	// Make readChildren run. It marks the evicted members, and sets the watch on the children if FailoverPath is new.
	r.children.changed.Store(true)
	return nil
}

// readChildren reads the votes and the members, which are the children of FailoverPath. The name of a vote's node contains the
// whole vote, so that node is not read. A member's node is read only when the member is new. Afterwards only an eviction changes
// that node, and readChildren learns of evictions from m.Evictions.
func (r *MembershipReader) readChildren(ctx context.Context, z tree, m *Membership) error {
	names, err := z.children(ctx, FailoverPath, r.children.watch)
	if err != nil {
		return err
	}
	known := make(map[MemberID]Member, len(m.Members))
	for _, member := range m.Members {
		known[member.MemberID] = member
	}
	for _, e := range m.Evictions {
		if member, ok := known[e.Member]; ok {
			member.Evicted = true
			known[e.Member] = member
		}
	}
	var ids, missing []MemberID
	ids, m.Votes = parseFailoverChildren(names)
	m.Members = make([]Member, 0, len(ids))
	for _, id := range ids {
		if member, ok := known[id]; ok {
			m.Members = append(m.Members, member)
		} else {
			missing = append(missing, id)
		}
	}
	read, err := z.readMembers(ctx, missing)
	m.Members = append(m.Members, read...)
	slices.SortFunc(m.Members, func(a, b Member) int { return a.compare(b.MemberID) })
	return err
}

func (r *MembershipReader) readRegistrations(ctx context.Context, z tree, m *Membership) error {
	live, unreadable, err := r.brokers.Read(ctx, z.session)
	m.Brokers = live
	m.Unreadable = len(unreadable) > 0
	m.AsOf = r.brokers.asOf
	return err
}
