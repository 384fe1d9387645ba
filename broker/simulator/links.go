package simulator

import "math/rand/v2"

// anyLink returns one direction between a broker and another host.
func (c *Cluster) anyLink(rnd *rand.Rand) (from, to string) {
	n := c.RandomNode(rnd)
	others := []string{ZooKeeperHost, ClientHost}
	for _, other := range c.Nodes {
		if other != n {
			others = append(others, other.Name(), other.Name()) // twice, so that links between brokers are likelier
		}
	}
	from, to = n.Name(), others[rnd.IntN(len(others))]
	if to == ClientHost {
		c.clientsTroubled.Store(true)
	}
	if rnd.IntN(2) == 0 {
		from, to = to, from
	}
	return from, to
}

// AllLinks returns both directions between a broker and each other host for which the function with returns true.
func (c *Cluster) AllLinks(n *Node, with func(host string) bool) [][2]string {
	var ways [][2]string
	for _, other := range c.hosts() {
		if other != n.Name() && with(other) {
			ways = append(ways, [2]string{n.Name(), other}, [2]string{other, n.Name()})
		}
	}
	return ways
}

// hosts returns the names of ZooKeeper's host, the clients' host and all nodes.
func (c *Cluster) hosts() []string {
	hosts := []string{ZooKeeperHost, ClientHost}
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Name())
	}
	return hosts
}

// Cut cuts these directions. It returns a function that mends them.
func (c *Cluster) Cut(ways ...[2]string) (heal func()) {
	for _, w := range ways {
		c.Net.Cut(w[0], w[1])
	}
	return func() {
		for _, w := range ways {
			c.Net.Mend(w[0], w[1])
		}
	}
}
