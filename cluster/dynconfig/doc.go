// Package dynconfig has the configurations that are kept in ZooKeeper and can change while
// brokers run: those of topics, brokers, users, client ids and addresses. As in Kafka, any broker or tool may
// change them, and each broker applies all changes. A broker learns of the changes through its [Watcher].
//
// An entity is what a configuration belongs to: a topic, a broker or a client. A client is a user, a client id, a pair of both, or an
// IP address. It thus has one or two parts, each of which has a name or stands for the default.
package dynconfig
