// Package faults decides which requests of clients meet the faults that tests have ordered.
//
// Package protocol/fault defines the words of faults, such as "hit" and "spent".
//
// The faults and their hits are in ZooKeeper. A count therefore holds for the whole cluster, and a fault outlasts the crash of a
// broker. Each broker caches them. A request that no cached fault selects goes on at once. Any other request first counts
// its hit in ZooKeeper, and goes on unharmed if another one has taken the last hit.
//
// A test waits for the hits, so a hit must never be counted too early. A lost or delayed response counts only when the broker has
// carried out the request, and would send the response now.
package faults
