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
// A node is a znode. A nil watch sets none. A notification is a sequential node that announces a change.
//
// Package zkproto defines multis and zxids, package dynconfig the entities below /config, and package acl the pattern of an ACL.
// Package failover defines members, votes and suspects.
//
// Two helpers appear in most files. A tree, which each part of the Client embeds, sends operations to ZooKeeper: doOne sends one,
// and getOrWatch reads a node that may be missing. A reader holds a JSON object and keeps the first error, which decode returns
// at the end. The function field reads a required key from it, fieldOr an optional one, and r.version(a, b) accepts versions a to b.
package zkmeta
