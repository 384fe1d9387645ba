package config

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// brokerTable and topicTable have one row for each property of brokers and of topics. They do not change after the
// package is loaded.
var (
	brokerTable = index(slices.Concat(
		listenerProperties, identityProperties, zooKeeperProperties, topicDefaultProperties, logProperties,
		replicationProperties, requestProperties, coordinatorProperties, groupProperties, securityProperties,
		authorizerProperties, otherProperties, ownProperties, registryProperties, remoteProperties,
	))
	topicTable = index(topicProperties)
)

// ownProperties are the properties that Gracchus adds to Kafka's.
var ownProperties = []property{
	{name: "record.validation", kind: kindString, value: "header", valid: oneOf{"header", "full"}, own: true,
		doc: "With header, the broker checks every batch and every uncompressed record, and decompresses a batch only " +
			"if it must. With full, it decompresses every batch and checks each record, as Kafka does."},
	{name: "gracchus.zookeeper.listen", kind: kindString, value: "", own: true,
		doc: "The embedded ZooKeeper listens on this host:port for other brokers and tools. " +
			"If it is empty, only this broker can use it. Everybody who reaches this address may change the cluster, " +
			"unless users must authenticate to ZooKeeper."},
	{name: createTopics, kind: kindList, value: "", valid: newTopics{}, own: true,
		doc: "The broker creates these topics before it is ready: orders:3 with 3 partitions, orders:3:2 with 2 replicas, " +
			"or orders:3:2:compact:segment.ms=60000 with a cleanup policy and more configurations. " +
			"Topics that exist stay as they are."},
	{name: ruleconfig.NamePattern, kind: kindString, value: "", mode: clusterWide, own: true,
		doc: "The whole name of each new topic must match this regular expression. If it is empty, all names are allowed. " +
			"Like the rules for topics, it can be set only while the cluster runs, and only for all brokers."},
	{name: scramUsers, kind: kindPassword, value: null, own: true,
		doc: "The broker sets the SCRAM passwords of these users at each start: alice=secret,bob=other. " +
			"Write a comma as %2C and a percent sign as %25."},
	{name: zooKeeperKey, kind: kindPassword, value: null, own: true,
		doc: "This is the private key in PEM for TLS to ZooKeeper, instead of zookeeper.ssl.keystore.location."},
	{name: zooKeeperChain, kind: kindPassword, value: null, own: true,
		doc: "These are the certificates in PEM of gracchus.zookeeper.ssl.keystore.key."},
	{name: "gracchus.log.reserve.bytes", kind: kindLong, value: "16777216", valid: atLeast(0), own: true,
		doc: "Each log directory reserves this many bytes in a file, so that the broker can still write its own state " +
			"when the disk is full. 0 reserves nothing."},
	{name: "gracchus.durable", kind: kindBool, value: "true", mode: clusterWide, own: true,
		doc: "If this is true, each replica has a record on its disk before it acknowledges the record. " +
			"With false, a power failure can take acknowledged records, as in Kafka, unless flush.messages is 1."},
	{name: "gracchus.log.journal.bytes", kind: kindLong, value: "268435456", valid: atLeast(65536), own: true,
		doc: "The journal of each log directory grows to this many bytes, but not beyond a 16th of its disk. " +
			"With a larger one, the broker syncs the files of each partition less often."},
	{name: "gracchus.log.dir.stall.timeout.ms", kind: kindLong, value: "30000", valid: atLeast(0), own: true,
		doc: "If a log directory completes no write for this many milliseconds, other in-sync replicas lead its " +
			"partitions until it completes writes again. With 0 the partitions keep their leaders."},
	{name: "gracchus.log.scrub.period.ms", kind: kindLong, value: "259200000", valid: atLeast(1000), mode: clusterWide, own: true,
		doc: "The scrubber reads all logs of each log directory once in this many milliseconds, to find damage."},
	{name: "gracchus.log.scrub.max.bytes.per.second", kind: kindLong, value: "67108864", valid: orAtLeast{special: 0, least: 65536},
		mode: clusterWide, own: true,
		doc: "The scrubber reads at most this many bytes a second from each log directory. 0 switches it off."},
	{name: "gracchus.cluster.name", kind: kindString, value: "", mode: clusterWide, own: true,
		doc: "The console shows this name of the cluster on every page, also before a login. " +
			"Empty means that it shows the broker's advertised address."},
	{name: "gracchus.failover.timeout.ms", kind: kindInt, value: "1000", valid: orAtLeast{special: 0, least: 200},
		mode: clusterWide, own: true,
		doc: "If a broker answers no probe for this many milliseconds, the other brokers vote against it, " +
			"and take over its partitions. 0 turns voting off: partitions then fail over when the broker's ZooKeeper session ends."},
	{name: "gracchus.leader.election.wait.ms", kind: kindInt, value: "300000", valid: atLeast(0), own: true,
		doc: "After a reboot without a clean stop, an elected replica waits this many milliseconds for absent replicas, " +
			"which may have more records. Then the most complete of the others leads. " +
			"An empty disk waits without a limit, and so does a log that is short without a reboot."},
	{name: "gracchus.shutdown.linger.ms", kind: kindInt, value: "2000", valid: atLeast(0), own: true,
		doc: "A broker that stops serves for this many milliseconds after it has handed over its leaderships, " +
			"so that it can name the new leaders to its clients. The only broker of a cluster stops at once."},
	{name: fault.EnableSetting, kind: kindBool, value: "false", own: true,
		doc: "With `true`, clients that may alter the configurations of brokers can cause faults, and crash this broker. It is only for tests."},
	{name: "gracchus.group.memory.bytes", kind: kindLong, value: "0", valid: atLeast(0), own: true,
		doc: "Consumer groups and their committed offsets can take this many bytes of memory. At this limit they cannot grow. " +
			"0 means a quarter of the heap's limit."},
	{name: "gracchus.transaction.memory.bytes", kind: kindLong, value: "0", valid: atLeast(0), own: true,
		doc: "Transactional ids can take this many bytes of memory. At this limit there can be no new ones. " +
			"0 means a sixteenth of the heap's limit."},
	{name: "gracchus.audit.log.file", kind: kindString, value: "", own: true,
		doc: "The broker appends its audit log to this file: changes with their authors, denied operations, and the actions of " +
			"the console. The file may be renamed at any time. If this is empty, the lines go to the broker's log."},
	{name: "gracchus.audit.log.max.bytes", kind: kindLong, value: "1073741824", valid: atLeast(0), own: true,
		doc: "While the audit file has this size, its lines go to the broker's log. The broker deletes no line. 0 means no limit."},
	{name: "gracchus.audit.log.allowed", kind: kindBool, value: "false", own: true,
		doc: "If this is true, the audit log also has the operations that were allowed."},
	{name: "gracchus.log.max.open.files", kind: kindInt, value: "0", valid: atLeast(0), own: true,
		doc: "The broker keeps at most this many log files open. 0 means half of what the process may open, at most 100,000. " +
			"It closes idle ones when connections need their descriptors."},
	{name: metricsListener, kind: kindString, value: "", own: true,
		doc: "The broker serves metrics, its health and its console by HTTP on this host:port. " +
			"If it is empty, that is 127.0.0.1:9644, or the next free port. off turns this off."},
	{name: metricsHosts, kind: kindList, value: "", own: true,
		doc: "These are further names by which browsers and Prometheus may address metrics.listener, such as that of a proxy."},
	{name: metricsConsole, kind: kindBool, value: "false", own: true,
		doc: "If this is true, the console treats other machines like this one: it needs no HTTPS, " +
			"and no password if a listener has no authentication. Changes of users, ACLs, quotas and the settings of " +
			"brokers still need a login there. Use it only for development."},
	{name: metricsOfEach, kind: kindBool, value: "true", own: true,
		doc: "The metrics have series for each partition. If this is false, they have only those of topics, " +
			"groups and the whole broker."},
	{name: metricsLogin, kind: kindBool, value: "false", own: true,
		doc: "If this is true, the metrics and the readiness checks need a user's name and password, " +
			"and TLS on other addresses than loopback."},
}

// dynamicOnly are properties that can only be set while the broker runs. Their rows have no doc, because Kafka has
// none for them either.
var dynamicOnly = index([]property{
	{name: "leader.replication.throttled.rate", kind: kindLong, value: noLimit, valid: atLeast(0)},
	{name: "follower.replication.throttled.rate", kind: kindLong, value: noLimit, valid: atLeast(0)},
	{name: "replica.alter.log.dirs.io.max.bytes.per.second", kind: kindLong, value: noLimit, valid: atLeast(0)},
})

// table is a list of properties with an index by name.
type table struct {
	rows   []property
	byName map[string]*property
}

func index(rows []property) table {
	t := table{rows: rows, byName: make(map[string]*property, len(rows))}
	for i := range rows {
		t.byName[rows[i].name] = &rows[i]
	}
	return t
}
