// Package zkmeta reads and writes the cluster's state in ZooKeeper. The layout is that of
// Apache Kafka 3.9 in ZooKeeper mode, so Kafka brokers and these brokers can run in one
// cluster.
//
// Each file describes one kind of znode: its path, its content, and its operations.
// Encoders write exactly Kafka's fields with Kafka's types. They reject data that a Kafka
// broker could not read: such a node keeps other brokers from starting and makes every
// elected controller resign. Decoders accept what Kafka's decoders accept. They match the case
// of JSON keys exactly, and never panic on invalid data. They ignore unknown keys, except in
// /admin/reassign_partitions, where Kafka refuses them too, and in a configuration that lacks the key "config".
//
// [Client] has one field for each kind of state, such as Brokers and Topics. Their methods also implement the procedures that need
// several ZooKeeper operations: a broker's registration, the controller election, and "fenced" writes, which fail once another
// controller has been elected. This package does not decide what to write, or when. Packages controller and topics do that.
//
// ZooKeeper distinguishes missing data (nil, length -1 on the wire) from empty data
// ([]byte{}), and so do Kafka's readers. This package keeps them apart, too.
//
// A node is a znode. A multi is a transaction of several operations, and a zxid is the number of a transaction. A nil watch sets
// none. Package failover defines the words of fail-over, and package security/acl those of ACLs.
package zkmeta
