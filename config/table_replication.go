package config

// This file has the rows of the table of broker properties that concern replication and requests.

var replicationProperties = []property{
	{name: "replica.high.watermark.checkpoint.interval.ms", kind: kindLong, value: "5000", status: effective,
		doc: "The broker stores the high watermark of each partition at this interval, in milliseconds."},
	{name: "replica.lag.time.max.ms", kind: kindLong, value: "30000", status: effective,
		doc: "A follower that has not caught up with its leader for this many milliseconds is no longer in sync."},
	{name: "replica.fetch.wait.max.ms", kind: kindInt, value: "500", status: effective,
		doc: "The leader responds to a follower's fetch after this many milliseconds at the latest, even without new records."},
	{name: "replica.fetch.min.bytes", kind: kindInt, value: "1", status: effective,
		doc: "The leader responds to a follower's fetch when there are this many bytes, or after replica.fetch.wait.max.ms."},
	{name: "replica.fetch.max.bytes", kind: kindInt, value: "1048576", valid: atLeast(0), status: effective,
		doc: "A follower fetches about this many bytes of a partition at a time. A larger batch is fetched whole."},
	{name: "replica.fetch.response.max.bytes", kind: kindInt, value: "10485760", valid: atLeast(0), status: effective,
		doc: "A follower fetches about this many bytes at a time, of all partitions together. A larger batch is fetched whole."},
	{name: "replica.fetch.backoff.ms", kind: kindInt, value: "1000", valid: atLeast(0), status: effective,
		doc: "A follower waits this many milliseconds after a failed fetch."},
	{name: "replica.socket.timeout.ms", kind: kindInt, value: "30000", status: effective,
		doc: "A follower's fetch fails if there is no response after this many milliseconds."},
	{name: "replica.socket.receive.buffer.bytes", kind: kindInt, value: "65536", status: noEffect,
		doc: "This is the receive buffer (SO_RCVBUF) of a follower's connection, in bytes."},
	{name: "num.replica.fetchers", kind: kindInt, value: "1", mode: clusterWide, status: effective,
		doc: "This is the number of connections on which a broker fetches from one other broker. " +
			"Each log directory gets an equal part, and at least one. " +
			"Unless you set it, there is one for every four cores, and fewer in a large cluster. A value below 1 counts as 1."},
	{name: "num.replica.alter.log.dirs.threads", kind: kindInt, value: null, status: noEffect,
		doc: "This is the number of threads that move partitions between log directories."},
	{name: "replica.selector.class", kind: kindString, value: null, status: effective,
		doc: "With org.apache.kafka.common.replica.RackAwareReplicaSelector, consumers that have client.rack read from " +
			"a replica in this rack. Without it they read from the leader."},
	{name: "auto.leader.rebalance.enable", kind: kindBool, value: "true", status: effective,
		doc: "If this is true, the controller makes the preferred replica of a partition its leader again."},
	{name: "leader.imbalance.check.interval.seconds", kind: kindLong, value: "300", valid: atLeast(1), status: effective,
		doc: "The controller checks at this interval, in seconds, whether preferred replicas should become leaders again. " +
			"Unless you set it, the controller also checks a few seconds after a preferred replica is back in sync."},
	{name: "leader.imbalance.per.broker.percentage", kind: kindInt, value: "10", status: effective,
		doc: "The controller makes a broker the leader of its preferred partitions again if other brokers lead more " +
			"than this percentage of them."},
	{name: "controller.socket.timeout.ms", kind: kindInt, value: "30000", status: noEffect,
		doc: "This is how many milliseconds the controller waits for a broker's response."},
	{name: "replication.quota.window.num", kind: kindInt, value: "11", valid: atLeast(1), status: effective,
		doc: "This is the number of samples for the throttle of replication."},
	{name: "replication.quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1), status: effective,
		doc: "This is the length of a sample for the throttle of replication, in seconds."},
	{name: "alter.log.dirs.replication.quota.window.num", kind: kindInt, value: "11", valid: atLeast(1), status: effective,
		doc: "This is the number of samples for the throttle of moves between log directories."},
	{name: "alter.log.dirs.replication.quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1), status: effective,
		doc: "This is the length of a sample for the throttle of moves between log directories, in seconds."},
	{name: "gracchus.mirror.sources.dir", kind: kindString, value: "", own: true,
		doc: "This folder has a file NAME.properties for each mirror, with the source's bootstrap.servers and the other " +
			"properties of a client. Empty means no mirrors."},
	{name: "gracchus.mirror.max.bytes.per.second", kind: kindLong, value: "0", valid: atLeast(0), own: true, mode: clusterWide,
		doc: "The broker fetches at most this many bytes a second from the sources of all mirrors. 0 means no limit. " +
			"However low it is, a batch or 64 KiB comes in each window of the quotas."},
}

var requestProperties = []property{
	{name: "fetch.max.bytes", kind: kindInt, value: "57671680", valid: atLeast(1024), status: effective,
		doc: "A response to Fetch has at most about this many bytes of records. A larger batch is returned whole."},
	{name: "max.incremental.fetch.session.cache.slots", kind: kindInt, value: "1000", valid: atLeast(0), status: effective,
		doc: "If it is set, the broker keeps at most this many fetch sessions of clients. " +
			"Otherwise only its memory limits them. Followers do not count."},
	{name: "fetch.purgatory.purge.interval.requests", kind: kindInt, value: "1000", status: noEffect,
		doc: "Kafka removes completed fetches from memory after this many requests."},
	{name: "producer.purgatory.purge.interval.requests", kind: kindInt, value: "1000", status: noEffect,
		doc: "Kafka removes completed produce requests from memory after this many requests."},
	{name: "delete.records.purgatory.purge.interval.requests", kind: kindInt, value: "1", status: noEffect,
		doc: "Kafka removes completed DeleteRecords requests from memory after this many requests."},
	{name: "quota.window.num", kind: kindInt, value: "11", valid: atLeast(1), status: effective,
		doc: "The broker measures the use of client quotas over this many samples."},
	{name: "quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1), status: effective,
		doc: "A sample for client quotas is this many seconds long."},
	{name: "controller.quota.window.num", kind: kindInt, value: "11", valid: atLeast(1), status: effective,
		doc: "The broker measures the use of quotas on topic changes over this many samples."},
	{name: "controller.quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1), status: effective,
		doc: "A sample for quotas on topic changes is this many seconds long."},
	{name: "client.quota.callback.class", kind: kindClass, value: null, status: refused,
		doc: "This Java class decides which quota a client has."},
}
