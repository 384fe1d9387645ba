// Package timeout has the time limits that all scenarios share.
package timeout

import "time"

// Response is the time limit for a response.
const Response = 60 * time.Second

// Load is the time limit of a load. A longer load means a fault.
const Load = 3 * time.Minute

// Admin is the time limit of admin requests. Kafka needs minutes to create 10,000
// partitions on a busy machine.
const Admin = 10 * time.Minute

// Settle is the time limit for restarted brokers to get back into sync.
const Settle = 5 * time.Minute

// Failover is far longer than any failover may take.
const Failover = 5 * time.Minute

// PeerStart is the time limit for the start of a peer.
const PeerStart = 3 * time.Minute

// The defaults of a Java consumer.
const (
	Session   = 45 * time.Second
	Rebalance = 5 * time.Minute // max.poll.interval.ms
)
