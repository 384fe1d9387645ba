// Package groups has the scenarios of consumer groups and streams groups.
package groups

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	joinEpoch  = 0
	leaveEpoch = -1
)

// unit is a partition of a topic, or a task of a subtopology.
type unit struct {
	of        string
	partition int32
}

// units are sorted partitions, by the id of their topic or subtopology.
type units map[string][]int32

func (u units) add(of string, partitions []int32) {
	if len(partitions) > 0 {
		u[of] = slices.Sorted(slices.Values(partitions))
	}
}

func (u units) list() (all []unit) {
	for of, partitions := range u {
		for _, partition := range partitions {
			all = append(all, unit{of, partition})
		}
	}
	return all
}

func (u units) count() (n int) {
	for _, partitions := range u {
		n += len(partitions)
	}
	return n
}

func (u units) equal(other units) bool { return maps.EqualFunc(u, other, slices.Equal) }

// assignment is what a member has. Only streams groups have standbys.
type assignment struct{ active, standby units }

// heartbeatReply is the part of a response that all protocols have.
type heartbeatReply struct {
	epoch       int32
	assignment  *assignment // nil if the response has none
	acknowledge bool        // the member must report its assignment, even if that has not changed
}

// groupProtocol makes the requests of one kind of group.
type groupProtocol interface {
	// heartbeat sends one heartbeat of a member. It includes the assignment in report, unless that is nil.
	heartbeat(m *assignee, epoch int32, report *assignment) (heartbeatReply, error)
	// describe returns the state and the size of a member's group, as the broker sees them.
	describe(m *assignee) (state string, members int, err error)
	// size returns how many active and standby units the members share.
	size() (active, standby int)
}

// assignedGroup is a group whose assignment the broker computes. It fails if a unit ever has two active owners.
type assignedGroup struct {
	addr, name string
	protocol   groupProtocol
	interval   time.Duration // between two heartbeats of a member
	members    []*assignee
	starts     int // how often members have started; it makes their ids new

	mu     sync.Mutex // also guards epoch and has of the members
	owners map[unit]*assignee
}

// assignee is a member with a connection of its own. It reads no records, and gives up a unit at once when it is told to.
type assignee struct {
	*wire.Conn
	group *assignedGroup
	index int
	id    string
	sent  time.Time // of the last heartbeat
	epoch int32
	has   assignment
}

func newAssignedGroup(addr, name string, protocol groupProtocol, interval time.Duration) *assignedGroup {
	return &assignedGroup{addr: addr, name: name, protocol: protocol, interval: interval, owners: map[unit]*assignee{}}
}

// connect adds members. Each one joins with its first heartbeat.
func (g *assignedGroup) connect(members int) error {
	g.starts++
	for range members {
		m := &assignee{group: g, index: len(g.members)}
		if err := m.start(); err != nil {
			return err
		}
		g.members = append(g.members, m)
	}
	return nil
}

func (g *assignedGroup) disconnect() {
	for _, m := range g.members {
		m.Close()
	}
}

func (g *assignedGroup) shrinkTo(members int) (err error) {
	for _, m := range g.members[members:] {
		err = errors.Join(err, m.leave())
	}
	g.members = g.members[:members]
	return err
}

// stable reports whether all members have one epoch, share all active units evenly, and have all standbys.
func (g *assignedGroup) stable() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	active, standby := g.protocol.size()
	if len(g.owners) != active || slices.ContainsFunc(g.members, func(m *assignee) bool { return m.epoch != g.members[0].epoch }) {
		return false
	}
	least := active / len(g.members)
	for _, m := range g.members {
		owns := m.has.active.count()
		if owns < least || owns > least+1 {
			return false
		}
		standby -= m.has.standby.count()
	}
	return standby == 0
}

// confirmStable fails unless the broker also says that the group is stable and has all members.
func (g *assignedGroup) confirmStable() error {
	state, members, err := g.protocol.describe(g.members[0])
	if err != nil {
		return fmt.Errorf("describe group %s: %w", g.name, err)
	}
	if state != "Stable" || members != len(g.members) {
		return fmt.Errorf("group %s is %q with %d members, want Stable with %d", g.name, state, members, len(g.members))
	}
	return nil
}

func (g *assignedGroup) sweep() error {
	for _, m := range g.members {
		if err := m.heartbeat(); err != nil {
			return err
		}
	}
	return nil
}

// settle sweeps until the group is stable, and returns the number of sweeps.
func (g *assignedGroup) settle() (sweeps int, err error) {
	ended := poll.Within(timeout.Load).Every(50 * time.Millisecond).Reaches(func() bool {
		sweeps++
		err = g.sweep()
		return err != nil || g.stable()
	})
	if !ended {
		return 0, g.notStable()
	}
	return sweeps, err
}

func (g *assignedGroup) notStable() error {
	active, _ := g.protocol.size()
	return fmt.Errorf("group %s did not become stable within %v; %d of %d partitions or tasks have an owner",
		g.name, timeout.Load, len(g.owners), active)
}

// start gives the member a connection and a new id. The id looks like Java's, and is the same for each broker.
func (m *assignee) start() error {
	w, err := wire.Dial(m.group.addr)
	if err != nil {
		return err
	}
	id := sha256.Sum256(fmt.Append(nil, m.group.starts, m.index))
	m.Conn = w
	m.id = base64.RawURLEncoding.EncodeToString(id[:16])
	return nil
}

// leave gives up all units, leaves the group, and closes the connection.
func (m *assignee) leave() error {
	if _, err := m.take(heartbeatReply{epoch: joinEpoch, assignment: &assignment{}}); err != nil {
		return err
	}
	_, err := m.group.protocol.heartbeat(m, leaveEpoch, nil)
	return errors.Join(err, m.Close())
}

// heartbeat sends a heartbeat. If the member's assignment changes, it reports that at once in another one.
func (m *assignee) heartbeat() error {
	var report *assignment
	for {
		m.sent = time.Now()
		reply, err := m.group.protocol.heartbeat(m, m.epoch, report)
		if err != nil {
			return fmt.Errorf("heartbeat in group %s: %w", m.group.name, err)
		}
		changed, err := m.take(reply)
		if err != nil {
			return err
		}
		if !changed && !reply.acknowledge {
			return nil
		}
		report = &m.has
	}
}

// take applies a reply, and reports whether the member's assignment has changed.
func (m *assignee) take(reply heartbeatReply) (changed bool, err error) {
	g := m.group
	g.mu.Lock()
	defer g.mu.Unlock()
	m.epoch = reply.epoch
	if reply.assignment == nil {
		return false, nil
	}
	for _, u := range m.has.active.list() {
		delete(g.owners, u)
	}
	for _, u := range reply.assignment.active.list() {
		if g.owners[u] != nil {
			return false, fmt.Errorf("group %s: partition %d of %q has two owners", g.name, u.partition, u.of)
		}
		g.owners[u] = m
	}
	changed = !m.has.active.equal(reply.assignment.active) || !m.has.standby.equal(reply.assignment.standby)
	m.has = *reply.assignment
	return changed, nil
}
