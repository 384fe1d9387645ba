// Package failover replaces a failed broker long before its ZooKeeper session expires.
//
// Each broker probes its neighbours. A broker that gets no response stores a vote against the suspect in ZooKeeper. With a
// quorum of votes, the suspect is evicted: its registration is deleted, and the controller reacts as if its session had
// expired. In two cases the controller only moves leaderships instead:
//
//   - The suspect may still be running (its connections only time out), and a partition would have too few in-sync replicas without it.
//   - Fewer brokers than a quorum cannot reach it. That is a "broken link".
//
// docs/design/failover.md has the rules and their reasons.
//
// The state machine in package machine makes all decisions. This package connects it to the clock, the network and ZooKeeper.
package failover
