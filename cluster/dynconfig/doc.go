// Package dynconfig has the configurations that are kept in ZooKeeper and can change while
// brokers run: those of topics, brokers, users, client ids and addresses. [Watcher] follows
// all of them. As in Kafka, the brokers share them, and each broker applies the changes that
// any broker or tool makes.
package dynconfig
