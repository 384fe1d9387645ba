// Package failover replaces a failed broker long before its ZooKeeper session expires.
//
// Each broker probes its neighbours. A broker that gets no response stores a vote against the suspect in ZooKeeper. With a
// quorum of votes, the suspect is evicted, and the controller reacts as if its session had expired.
// In two cases the controller only moves leaderships instead:
//
//   - The suspect may still be running (its connections only time out), and a partition would have too few in-sync replicas without it.
//   - Fewer brokers than a quorum cannot reach it. That is a "broken link".
//
// docs/design/failover.md has the rules and their reasons.
//
// The state machine in package machine makes all decisions. The Agent connects it to the clock, the network, ZooKeeper, and the broker
// in which it runs (the host).
//
// # Words
//
//   - A member is one registration of a broker that takes part in fail-over. It is active until that registration ends. The
//     membership is what ZooKeeper holds about fail-over: the members, their votes and the evictions.
//   - The members form a ring. A member's peers are the other members, and its neighbours are the nearest two on each side.
//   - A probe is a small request that checks whether a peer is alive. A peer is in doubt if it may just have failed. The timeout is
//     gracchus.failover.timeout.ms.
//   - A vote says that the voter cannot reach the suspect, and its evidence says how the probes failed. A member that reaches too
//     few others is cut off, and votes against itself instead.
//   - To evict a broker is to delete its registration, although its ZooKeeper session goes on.
//   - A link is the network path between two brokers. A broker is faulty if all its links count as broken.
//   - The controller demotes a broker with broken links: it moves that broker's leaderships away.
//   - A member whose registration has ended is fenced. It serves no clients until it has registered again, and the controller has
//     sent its roles (package replica).
//   - A broker is confirmed while nobody is about to replace it. Only then may it acknowledge a record that no other replica has. The
//     confirmation is a lease, which expires unless probes or a read of ZooKeeper renew it.
package failover
