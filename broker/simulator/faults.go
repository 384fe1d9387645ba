package simulator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Fault is a kind of fault. It chooses its target when it happens.
type Fault struct {
	Odds int    // its weight in the random choice
	Name string // what the history says about the target
	// Cause begins the fault. It returns the target, and a function that ends the fault, or nil.
	Cause func(c *Cluster, rnd *rand.Rand) (whom string, heal func())
}

// RandomNode chooses a broker: the controller, the leader of a partition, or any.
func (c *Cluster) RandomNode(rnd *rand.Rand) *Node {
	partitions := c.Watched
	kind, partition, anyNode := rnd.IntN(3), partitions[rnd.IntN(len(partitions))], rnd.IntN(len(c.Nodes)) // kind 0 is the controller, 1 a leader, 2 any
	for _, n := range c.Nodes {
		b := n.Broker()
		if b == nil {
			continue
		}
		_, active := b.Parts().Controller.Active()
		if kind == 0 && active {
			return n
		}
		if p, ok := b.Parts().View.Snapshot().Partition(partition); kind == 1 && ok && p.Leader > 0 {
			return c.Nodes[p.Leader-1]
		}
	}
	return c.Nodes[anyNode]
}

// Faults are the faults that acknowledged records must survive in any combination.
var Faults = []Fault{
	{Odds: 3, Name: "is killed", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		n.Kill()
		return n.Name(), n.Start
	}},
	{Odds: 1, Name: "is killed and starts at once", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		n.Kill()
		n.Start()
		return n.Name(), nil
	}},
	{Odds: 1, Name: "is stopped", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		n.Terminate()
		return n.Name(), n.Restart
	}},
	{Odds: 3, Name: "loses its session", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		c.ExpireSession(n)
		return n.Name(), nil
	}},
	{Odds: 3, Name: "is cut in one direction", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		from, to := c.anyLink(rnd)
		return fmt.Sprint(from, " to ", to), c.Cut([2]string{from, to})
	}},
	{Odds: 2, Name: "are cut from each other", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		a, b := c.anyLink(rnd)
		return fmt.Sprint(a, " and ", b), c.Cut([2]string{a, b}, [2]string{b, a})
	}},
	{Odds: 2, Name: "is cut from its peers", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		return n.Name(), c.Cut(c.AllLinks(n, func(m string) bool { return m != ZooKeeperHost && m != ClientHost })...)
	}},
	{Odds: 2, Name: "is cut from ZooKeeper and its peers", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		return n.Name(), c.Cut(c.AllLinks(n, func(m string) bool { return m != ClientHost })...)
	}},
	{Odds: 3, Name: "their connections tear", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		a, b := c.anyLink(rnd)
		c.Net.Tear(a, b)
		return fmt.Sprint(a, " and ", b), nil
	}},
	{Odds: 3, Name: "connections tear again and again", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		from, to := c.anyLink(rnd)
		c.Net.SetQuality(from, to, simnet.Quality{Jitter: 5 * time.Millisecond, Tears: 0.1 + 0.4*rnd.Float64()})
		return fmt.Sprint(from, " to ", to), func() { c.Net.SetQuality(from, to, simnet.Normal) }
	}},
	{Odds: 3, Name: "is slow", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		from, to := c.anyLink(rnd)
		delay := time.Duration(rnd.ExpFloat64() * float64(200*time.Millisecond))
		c.Net.SetQuality(from, to, simnet.Quality{Delay: delay / 2, Jitter: delay})
		return fmt.Sprintf("%s to %s, by %v", from, to, delay), func() { c.Net.SetQuality(from, to, simnet.Normal) }
	}},
	{Odds: 1, Name: "is down", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		c.ZooKeeper.Stop()
		return "ZooKeeper", c.ZooKeeper.Start
	}},
}

// ExpireSession ends a broker's session without its knowledge, if ZooKeeper responds.
func (c *Cluster) ExpireSession(n *Node) {
	b := n.Broker()
	if b == nil {
		return
	}
	id, password := b.Parts().ZK.Session().SessionPassword()
	cfg := b.Parts().ZKConnection.SessionConfig()
	cfg.Dial = c.Clients.Dial
	c.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		session.CloseSession(ctx, cfg, id, password)
	})
}
