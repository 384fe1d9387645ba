// Package zkmeta reads and writes the cluster's state in ZooKeeper. The layout is that of
// Apache Kafka 3.9 in ZooKeeper mode, so Kafka brokers and these brokers can run in one
// cluster.
//
// Each file describes one kind of znode: its path, its content, and its operations.
// Encoders write exactly Kafka's fields with Kafka's types. They reject data that a Kafka
// broker could not read: such a node keeps other brokers from starting and makes every
// elected controller resign. Decoders accept what Kafka's decoders accept. They ignore
// unknown keys (one legacy node is an exception, and says so), match keys exactly, and
// never panic on invalid data.
//
// The parts of [Client] add the protocols that need more than one operation: registration, controller
// election, fenced writes. It does not decide what to write, or when; packages controller
// and topics do.
//
// ZooKeeper distinguishes missing data (nil, length -1 on the wire) from empty data
// ([]byte{}), and so do Kafka's readers. This package keeps them apart, too.
package zkmeta
