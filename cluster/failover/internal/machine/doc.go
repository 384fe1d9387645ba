// Package machine decides whom a broker probes and suspects, what it reports to the controller, and whether the broker
// itself may serve clients.
//
// It is a pure state machine: it has no goroutine, clock or I/O. Its inputs are ticks, the results of probes, and what was
// read from ZooKeeper. Its outputs follow from its state: [Machine.State] says what the listeners must do, [Machine.Next]
// what to do in ZooKeeper, and [Machine.Report] what the controller must know. A write that fails needs no handling,
// because Next proposes it again as long as it makes sense.
//
// A member is one registration of a broker that takes part in fail-over, and is active until that registration ends. The members form a
// ring. A member's peers are the other members, and its neighbours are the nearest two on each side. A link is the network path between
// two brokers. "The timeout" is gracchus.failover.timeout.ms. Further words:
//
//   - A broker watches its neighbours, and any peer with which it has had trouble: it probes them all the time, and votes only
//     against them.
//   - It suspects a peer that refuses connections, or stays silent for too long. It then stores a vote against that peer in ZooKeeper,
//     whose evidence says how the probes failed. A member that reaches too few others is cut off, and votes against itself instead.
//   - A peer is in doubt from a failed probe or a short silence until its next response.
//   - A link has an interruption when its peer has been in doubt for about one timeout. Repeated interruptions make it unreliable.
//
// Votes can evict a broker: its registration is deleted. It is then fenced until it has registered again, and the controller has sent
// its roles (what it leads and follows). A broker is faulty if all its links count as broken. The controller may demote a broker with
// broken links: it moves that broker's leaderships away. A broker is confirmed, or has a lease, while nobody is about to replace it.
// Only then may it acknowledge a record that no other replica has.
//
// Read machine.go and inputs.go first. fencing.go has the states of a broker, and writes.go its operations in ZooKeeper.
//
// A wrong decision costs time, but loses no committed record: brokers must cope with the end of a registration at any
// moment anyway.
package machine
