package simulator

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The waits of this file do not end the test. If the time is up, they record a violation and return false.

// Within waits until a condition holds, at most for limit. It records how long this took.
func (c *Cluster) Within(limit time.Duration, what string, is func() bool) bool {
	return c.WithinEvery(20*time.Millisecond, limit, what, is)
}

// WithinEvery is Within with another pause between two checks.
func (c *Cluster) WithinEvery(interval, limit time.Duration, what string, is func() bool) bool {
	began := time.Now()
	if !poll.Within(limit).Every(interval).Reaches(is) {
		c.Violation("%s: not within %v", what, limit)
		c.noteViews()
		return false
	}
	c.Note("%s after %v", what, time.Since(began))
	return true
}

// noteViews records what the brokers know of the watched partitions.
func (c *Cluster) noteViews() {
	for _, n := range c.Nodes {
		b := n.Broker()
		if b == nil {
			c.Note("broker %d does not run", n.ID)
			continue
		}
		epoch, active := b.Parts().Controller.Active()
		c.Note("broker %d: controller %v (epoch %d), registered in epoch %d", n.ID, active, epoch, b.Parts().Registration.Epoch())
		for _, p := range c.Watched {
			if found, ok := b.Parts().View.Snapshot().Partition(p); ok {
				c.Note("  partition %v: leader %d in epoch %d, in sync %v, version %d, %d bytes here",
					p, found.Leader, found.LeaderEpoch, found.ISR, found.PartitionEpoch, len(LogOf(n.Disk, p)))
			}
		}
	}
}

// Everywhere reports whether the condition holds for every watched partition, in the metadata of all brokers.
func (c *Cluster) Everywhere(is func(*cluster.Partition) bool) bool {
	return c.EverywhereExcept(nil, is)
}

// EverywhereExcept is Everywhere without one broker.
func (c *Cluster) EverywhereExcept(except *Node, is func(*cluster.Partition) bool) bool {
	for _, n := range c.Nodes {
		if n != except && !n.everyPartition(is) {
			return false
		}
	}
	return true
}

func (n *Node) everyPartition(is func(*cluster.Partition) bool) bool {
	running := n.Broker()
	if running == nil {
		return false
	}
	for _, p := range n.cluster.Watched {
		if found, ok := running.Parts().View.Snapshot().Partition(p); !ok || !is(found) {
			return false
		}
	}
	return true
}

// HasLeader reports whether a partition has a leader.
func HasLeader(p *cluster.Partition) bool { return p.Leader > 0 }

// InSync reports whether a partition has a leader, and all its replicas are in sync.
func InSync(p *cluster.Partition) bool { return p.Leader > 0 && len(p.ISR) == len(p.Replicas) }

// AwaitBrokers waits until all brokers run.
func (c *Cluster) AwaitBrokers() bool {
	isDown := func(n *Node) bool { return n.Broker() == nil }
	return c.Within(StartLimit, "all brokers run", func() bool { return !slices.ContainsFunc(c.Nodes, isDown) })
}

// AwaitSettled waits until the cluster has recovered from all faults.
func (c *Cluster) AwaitSettled() bool {
	return c.AwaitBrokers() &&
		c.Within(SessionTimeout+3*time.Second, "leaders everywhere", func() bool { return c.Everywhere(HasLeader) }) &&
		c.Within(time.Minute, "all replicas in sync", func() bool { return c.Everywhere(InSync) })
}

// StartLimit is how long the restart of a broker may take. It may have to wait until its last
// session expires.
const StartLimit = 30 * time.Second

// AwaitLeaders waits until every watched partition has a leader that knows its role.
func (c *Cluster) AwaitLeaders() bool {
	return c.Within(SessionTimeout+3*time.Second, "leaders that lead", func() bool {
		for _, tp := range c.Watched {
			leaders := 0
			for _, n := range c.Nodes {
				if b := n.Broker(); b != nil && b.Leads(tp) {
					leaders++
				}
			}
			if leaders != 1 {
				return false
			}
		}
		return true
	})
}
