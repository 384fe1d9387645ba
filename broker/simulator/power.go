package simulator

import (
	"math/rand/v2"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
)

// LosePowerAlone cuts the power of a broker while there are no other faults. Without flush.messages=1,
// acknowledged records survive this only if the other brokers continue without it before it is
// back, and it has caught up before the next power failure.
func (c *Cluster) LosePowerAlone(n *Node) bool {
	// Requests that were delayed by the last faults may still remove a replica from the ISR.
	time.Sleep(2 * time.Second)
	if !c.AwaitSettled() {
		return false
	}
	n.PowerOff(c.Random(100))
	c.Note("%s loses its power, alone", n.Name())
	ok := c.Within(SessionTimeout+3*time.Second, "leaders elsewhere", func() bool {
		return c.EverywhereExcept(n, func(p *cluster.Partition) bool { return p.Leader > 0 && p.Leader != n.ID && len(p.ISR) == 2 })
	})
	n.Start()
	return c.AwaitSettled() && ok
}

// PowerLosses are the faults in which one broker loses data that was not synced.
var PowerLosses = []Fault{
	{Odds: 3, Name: "loses its power", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		n.PowerOff(rnd)
		return n.Name(), n.Start
	}},
	{Odds: 1, Name: "loses its power for a moment", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		n := c.RandomNode(rnd)
		n.PowerOff(rnd)
		n.Start()
		return n.Name(), nil
	}},
}

// AllPowerLosses is the same for all brokers at once.
var AllPowerLosses = []Fault{
	{Odds: 2, Name: "all lose their power", Cause: func(c *Cluster, rnd *rand.Rand) (string, func()) {
		for _, n := range c.Nodes {
			n.PowerOff(rnd)
		}
		first := c.Nodes[rnd.IntN(len(c.Nodes))]
		first.Start()
		return "every broker", func() {
			for _, n := range c.Nodes {
				n.Start()
			}
		}
	}},
}
