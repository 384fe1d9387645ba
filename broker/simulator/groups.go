package simulator

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/replica"
)

// groupNames are the names of the groups. They are in partitions 0 and 1 of __consumer_offsets.
var groupNames = []string{"c", "a"}

// Groups are two consumer groups on a cluster of three brokers. Their members join, leave and commit at random. Each
// response is checked against the earlier ones.
type Groups struct {
	cluster *Cluster
	all     []*consumerGroup
}

// NewGroups returns groups whose members do not run yet. Call it before the brokers start.
func NewGroups(c *Cluster) *Groups {
	c.groups = &Groups{cluster: c}
	for i, name := range groupNames {
		c.groups.all = append(c.groups.all, newConsumerGroup(c, name, 2+i))
	}
	return c.groups
}

// Start runs the members until silence is called. Until stop is closed, other clients ask about the groups.
func (gs *Groups) Start(stop <-chan struct{}) (silence func()) {
	var members sync.WaitGroup
	quiet := make(chan struct{})
	for i, g := range gs.all {
		for _, m := range g.members {
			members.Go(func() { m.run(quiet) })
		}
		gs.cluster.Go(func() { g.observe(6000+uint64(i), stop) })
	}
	return func() {
		close(quiet)
		members.Wait()
	}
}

// watchCoordinator asks a broker about each group as soon as it coordinates that group. The coordinator has subscribed to the replicas'
// role events earlier, so it sees each event before this callback does.
func (gs *Groups) watchCoordinator(p *process, parts broker.Parts) {
	parts.Replicas.Subscribe(func(e replica.RoleEvent) {
		for _, g := range gs.all {
			if e.Partition == g.home && e.Role == replica.Leader && !p.net.Dead() {
				g.begins(p.node.ID, parts.Coordinators.Groups)
			}
		}
	})
}

// AwaitStable waits until all groups are stable. Meanwhile members do not leave or join by themselves.
func (gs *Groups) AwaitStable() bool {
	since := time.Now()
	for _, g := range gs.all {
		for _, m := range g.members {
			m.calm.Store(true)
			defer m.calm.Store(false)
		}
	}
	isUnstable := func(g *consumerGroup) bool { return !g.stable(since) }
	return gs.cluster.Within(stableLimit, "all groups are stable", func() bool { return !slices.ContainsFunc(gs.all, isUnstable) })
}

// CheckFinalOffsets checks the committed offsets after all faults, when the members are silent. It returns false if a
// coordinator does not tell them.
func (gs *Groups) CheckFinalOffsets() bool {
	for _, g := range gs.all {
		if !g.checkFinal() {
			return false
		}
	}
	return true
}

// NoteMembers adds the state of each member to the history.
func (gs *Groups) NoteMembers() {
	for _, g := range gs.all {
		g.noteMembers()
	}
}

// Summary says how much the groups have done. Call it when the members are silent.
func (gs *Groups) Summary() string {
	commits, generations := 0, 0
	for _, g := range gs.all {
		commits += g.acknowledgedCommits()
		generations += len(g.generations)
	}
	return fmt.Sprintf("%d offsets committed in %d generations", commits, generations)
}
