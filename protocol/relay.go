package protocol

// RelayClientID is the client id with which a broker produces the copies of a relay topic. Together
// with the right ClusterAction it needs no ACL on the target, and counts against no quota.
const RelayClientID = "__gracchus_relay"
