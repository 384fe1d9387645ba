package broker

import "context"

// This file has what package brokertest needs to stop and crash the brokers of its cluster.

// SetAllBrokers tells the broker the ids of all brokers of its cluster, including stopped ones. It can then create a partition that
// has more replicas than brokers run. Call it before Start.
func (b *Broker) SetAllBrokers(ids []int32) { b.parts.allBrokers = ids }

// Abandon prepares the stop of a broker that has lost its network for good. Stop then waits neither for other brokers nor for
// ZooKeeper. Abandon returns the id and the password of the session that the broker leaves behind.
func (b *Broker) Abandon() (session int64, password []byte) {
	p := b.parts
	p.isAbandoned = true
	id, password := p.zk.Session().SessionPassword()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = p.zk.Session().Stop(ended) // with a cancelled context, Stop leaves the session open, but ends all waits
	return int64(id), password
}
