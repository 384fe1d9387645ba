package plan

import (
	"fmt"
	"slices"
)

// plan returns the moves that turn the cluster's present assignment into this one. It fails if partition.check refuses a move.
// If elections is true, it includes the partitions that only need an election of their preferred leader.
func (a *assignment) plan(elections bool) (Plan, error) {
	plan := Plan{Moves: []Move{}}
	changes := a.unchangedLoads()
	for _, p := range a.partitions {
		isIncluded := p.hasChanged() || (elections && p.needsElection())
		if !isIncluded {
			continue
		}
		if err := p.check(); err != nil {
			return Plan{}, err
		}
		m := Move{ID: p.ID, From: p.Replicas, To: ids(p.assigned)}
		m.Bytes = p.Bytes * int64(len(m.Added()))
		plan.Moves = append(plan.Moves, m)
		plan.Bytes += m.Bytes
		changes.move(p)
	}
	slices.SortFunc(plan.Moves, func(x, y Move) int { return x.Compare(y.ID) })
	plan.Brokers = make([]Change, len(a.nodes))
	for i, n := range a.nodes {
		plan.Brokers[i] = *changes[n.ID]
	}
	plan.FewerRacks = a.cluster.fewerRacks(plan.Moves)
	return plan, nil
}

// needsElection reports whether the preferred leader does not lead, although it is in sync and its broker is a target.
func (p *partition) needsElection() bool {
	preferred := p.assigned[0]
	return !p.pinned && preferred.isTarget && p.presentLeader != preferred.ID && slices.Contains(p.ISR, preferred.ID)
}

// check returns an error if the move of a partition could not end, or would lose a rack. With --ignore-racks, all nodes have the
// rack "", so no move loses one.
func (p *partition) check() error {
	if p.presentLeader < 0 {
		return fmt.Errorf("partition %s has no leader to copy from: start one of its brokers (%s), or see gracchus topic elect --help",
			p.ID, List(p.Replicas))
	}
	for _, n := range p.assigned {
		if !n.alive {
			return fmt.Errorf("partition %s would keep its replica on broker %d, which does not run, so its move would not end: "+
				"start or decommission that broker", p.ID, n.ID)
		}
	}
	racksBefore := countKnownRacks(p.before)
	racksAfter := countKnownRacks(p.assigned)
	if racksAfter < min(racksBefore, len(p.assigned)) { // with fewer replicas than before, fewer racks are unavoidable
		return fmt.Errorf("too few racks: partition %s is in %d racks, and the brokers that can have it are in %d: "+
			"add a broker in another rack, or add --ignore-racks", p.ID, racksBefore, racksAfter)
	}
	return nil
}

// countKnownRacks counts the racks of those brokers that run. The others have no known rack.
func countKnownRacks(nodes []*node) (count int) {
	for i, n := range nodes {
		hasSameRack := func(earlier *node) bool { return earlier.alive && earlier.Rack == n.Rack }
		if n.alive && !slices.ContainsFunc(nodes[:i], hasSameRack) {
			count++
		}
	}
	return count
}

// fewerRacks returns, for a warning, the partitions that might be in fewer racks after their moves. It finds two cases that
// partition.check cannot see:
//
//   - Racks are ignored. Unlike the nodes, c.Brokers still has the real racks.
//   - A former replica is on a broker that does not run. Its rack is unknown, so fewerRacks counts it as a rack of its own.
func (c Cluster) fewerRacks(moves []Move) (partitions []ID) {
	if !slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Rack != "" }) {
		return nil
	}
	rackOf := map[int32]string{}
	for _, b := range c.Brokers {
		rackOf[b.ID] = b.Rack
	}
	countPossibleRacks := func(ids []int32) int {
		known := map[string]bool{}
		unknown := 0
		for _, id := range ids {
			if rack, runs := rackOf[id]; runs {
				known[rack] = true
			} else {
				unknown++
			}
		}
		return len(known) + unknown
	}
	for _, m := range moves {
		if countPossibleRacks(m.To) < min(countPossibleRacks(m.From), len(m.To)) {
			partitions = append(partitions, m.ID)
		}
	}
	return partitions
}

// loadChanges has, by broker, the load before and after the plan: its bytes, replicas and leaderships.
type loadChanges map[int32]*Change

// unchangedLoads returns the loads for a plan without moves.
func (a *assignment) unchangedLoads() loadChanges {
	all := loadChanges{}
	for _, n := range a.nodes {
		all[n.ID] = &Change{ID: n.ID}
	}
	for _, p := range a.cluster.Partitions {
		for _, id := range p.Replicas {
			all[id].Before.Add(p.Bytes, id == p.Leader)
		}
	}
	for _, c := range all {
		c.After = c.Before
	}
	return all
}

// move counts a partition on its assigned brokers instead of its former ones.
func (all loadChanges) move(p *partition) {
	for _, n := range p.before {
		all[n.ID].After.remove(p.Bytes, n.ID == p.presentLeader)
	}
	for _, n := range p.assigned {
		all[n.ID].After.Add(p.Bytes, n == p.assigned[0])
	}
}

// Add counts a replica.
func (l *Load) Add(bytes int64, leads bool) {
	l.Bytes += bytes
	l.Replicas++
	if leads {
		l.Leaders++
	}
}

func (l *Load) remove(bytes int64, leads bool) {
	l.Bytes -= bytes
	l.Replicas--
	if leads {
		l.Leaders--
	}
}

func ids(nodes []*node) []int32 {
	all := make([]int32, len(nodes))
	for i, n := range nodes {
		all[i] = n.ID
	}
	return all
}
