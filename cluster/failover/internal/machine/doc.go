// Package machine decides whom a broker probes and suspects, what it reports to the controller, and whether the broker
// itself may serve clients.
//
// It is a pure state machine: it has no goroutine, clock or I/O. Its inputs are ticks, the results of probes, and what was
// read from ZooKeeper. Its outputs follow from its state: [Machine.State] says what the listeners must do, [Machine.Next]
// what to do in ZooKeeper, and [Machine.Report] what the controller must know. A write that fails needs no handling,
// because Next proposes it again as long as it makes sense.
//
// Package failover defines the words of fail-over. The state machine adds these:
//
//   - A broker watches its neighbours, and any peer with which it has had trouble: it probes them all the time, and votes only
//     against them.
//   - It suspects a peer that refuses connections, or stays silent for too long. It then votes against that peer.
//   - A peer is in doubt from a failed probe or a short silence until its next response.
//   - A link has an interruption when its peer has been in doubt for about one timeout. Repeated interruptions make it unreliable.
//
// Read machine.go and inputs.go first. fencing.go has the states of a broker, and writes.go its operations in ZooKeeper.
//
// A wrong decision costs time, but loses no committed record: brokers must cope with the end of a registration at any
// moment anyway.
package machine
