package config

import (
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// For a property with a default, only given can tell whether the operator has set it. For a property without a default, the
// second result of v.lookup tells that too.

// build makes a Broker, the snapshot of all settings, from the merged broker properties. It also checks
// the rules between properties.
func build(given map[string]string, java JVM) (*Broker, error) {
	v, invalid := brokerTable.parseAll(given)
	if invalid != nil {
		return nil, invalid
	}
	b := newBroker(v, given, java)
	// A step that takes b, or a part of it, reads what earlier steps have set: the authorizer needs the settings of ZooKeeper, and
	// SASL and TLS need the listeners. The other steps are independent.
	var err error
	if b.Fetch.NearestReplica, err = nearestReplicaOf(v); err != nil {
		return nil, err
	}
	if b.SCRAMUsers, err = scramUsersOf(v); err != nil {
		return nil, err
	}
	b.Topics.Create, b.NewTopicConfigs, _ = parseNewTopics(v.string(createTopics)) // the property's validator has checked the value
	if b.Network, err = networkOf(v); err != nil {
		return nil, err
	}
	if b.CruiseControl, err = cruiseControlOf(v, given); err != nil {
		return nil, err
	}
	if b.Remote, err = remoteOf(v, given); err != nil {
		return nil, remoteError{err} // the type tells Check that the error is in the settings of tiered storage
	}
	if b.ZooKeeper, err = zooKeeperOf(v, given, java); err != nil {
		return nil, err
	}
	if err := setZooKeeperAccess(b, v); err != nil {
		return nil, err
	}
	if b.Authorizer, err = authorizerOf(v, given, java, &b.ZooKeeper); err != nil {
		return nil, err
	}
	if err := buildListeners(b, v, given); err != nil {
		return nil, err
	}
	if b.Web, err = webOf(v); err != nil {
		return nil, err
	}
	if b.SchemaRegistry, err = schemaRegistryOf(v, registryPrefix); err != nil {
		return nil, err
	}
	if err := buildSASL(b, v, given); err != nil {
		return nil, err
	}
	if err := b.checkWebAuthentication(); err != nil {
		return nil, err
	}
	if err := buildTLS(b, v, given); err != nil {
		return nil, err
	}
	// The broker's limits apply to all listeners together. As in Kafka, they also apply to each
	// listener that has no limits of its own.
	for _, l := range b.Listeners {
		own, err := listenerValues(l, v, given)
		if err != nil {
			return nil, err
		}
		b.Network.MaxPerListener[l.Name] = own.int32(maxConnections)
		b.Network.MaxRatePerListener[l.Name] = own.int32(maxConnectionRate)
	}
	return b, checkRules(b, v)
}

// newBroker returns a snapshot with the settings whose conversion cannot fail. build adds the others, and checks the rules.
func newBroker(v values, given map[string]string, java JVM) *Broker {
	var noMirrors, noOverrides map[string]string
	b := &Broker{
		ID:              v.int32("broker.id"),
		IDGeneration:    v.bool("broker.id.generation.enable"),
		ReservedMaxID:   v.int32("reserved.broker.max.id"),
		ClusterName:     v.string("gracchus.cluster.name"),
		Rack:            v.string("broker.rack"),
		protocolVersion: v.string("inter.broker.protocol.version"),
		RequestTimeout:  v.millis("request.timeout.ms"),
		FailoverTimeout: v.millis("gracchus.failover.timeout.ms"),
		Storage:         storageOf(v),
		Cleaner:         cleanerOf(v, given),
		Scrub:           scrubOf(v),
		Topics:          topicsOf(v),
		Leaders:         leadersOf(v, given),
		Fetch:           fetchOf(v, given),
		Replication:     replicationOf(v, given),
		Producers: Producers{
			Expiration:      v.millis("producer.id.expiration.ms"),
			ExpirationCheck: v.millis("producer.id.expiration.check.interval.ms"),
		},
		Offsets:          offsetsOf(v),
		Groups:           groupsOf(v),
		GroupProperties:  givenGroupProperties(v, given),
		Transactions:     transactionsOf(v),
		RelayMemoryBytes: v.int64("gracchus.relay.memory.bytes"),
		AllowsFaults:     v.bool(fault.EnableSetting),
		Shutdown:         shutdownOf(v),
		DelegationTokens: delegationTokensOf(v),
		Quotas: Quotas{
			Samples:              int(v.int32("quota.window.num")),
			SampleTime:           v.seconds("quota.window.size.seconds"),
			ControllerSamples:    int(v.int32("controller.quota.window.num")),
			ControllerSampleTime: v.seconds("controller.quota.window.size.seconds"),
		},
		MirrorSourcesDir:     v.string(mirrorconfig.SourcesDir),
		MirrorBytesPerSecond: v.int64(mirrorconfig.BytesPerSecond),
		Log:                  *topicFrom(v, noMirrors, noOverrides),
		JVM:                  java,
	}
	if rack, isSet := v.lookup("broker.rack"); isSet && rack == "" {
		b.EmptyRack = true // as in Kafka, a rack with the name "" differs from no rack
	}
	return b
}

// The limits of connections that can be set for one listener.
const (
	maxConnections    = "max.connections"
	maxConnectionRate = "max.connection.creation.rate"
)

func shutdownOf(v values) Shutdown {
	return Shutdown{
		Controlled:   v.bool("controlled.shutdown.enable"),
		Tries:        int(v.int32("controlled.shutdown.max.retries")),
		RetryBackoff: v.millis("controlled.shutdown.retry.backoff.ms"),
		Linger:       v.millis("gracchus.shutdown.linger.ms"),
	}
}

// nearestReplicaOf reports whether replica.selector.class lets consumers read from a replica in their own rack.
func nearestReplicaOf(v values) (bool, error) {
	const property, classes = "replica.selector.class", "org.apache.kafka.common.replica."
	switch name := v.string(property); name {
	case "", classes + "LeaderSelector":
		return false, nil
	case classes + "RackAwareReplicaSelector":
		return true, nil
	default:
		return false, notSupported(property, name, "only "+classes+"RackAwareReplicaSelector is supported")
	}
}

func networkOf(v values) (Network, error) {
	n := Network{
		MaxRequestBytes:     v.int32("socket.request.max.bytes"),
		MaxIdle:             v.millis("connections.max.idle.ms"),
		MaxConnections:      v.int32("max.connections"),
		MaxConnectionsPerIP: v.int32("max.connections.per.ip"),
		MaxPerIPOverrides:   map[string]int32{},
		MaxPerListener:      map[string]int32{},
		MaxRate:             v.int32(maxConnectionRate),
		MaxRatePerListener:  map[string]int32{},
	}
	const perIP = "max.connections.per.ip.overrides"
	for _, item := range splitNonEmpty(v.string(perIP)) {
		colon := strings.LastIndex(item, ":") // the last one, because an IPv6 address has colons too
		if colon < 0 {
			return n, missingColon(perIP, item, "host:count, comma-separated")
		}
		count, err := strconv.ParseInt(trim(item[colon+1:]), 10, 32)
		if err != nil || count < 0 {
			return n, wrongValue(perIP, item, "host:count, comma-separated")
		}
		n.MaxPerIPOverrides[trim(item[:colon])] = int32(count)
	}
	return n, nil
}

func storageOf(v values) Storage {
	dirs := v.list("log.dir")
	if _, isSet := v.lookup("log.dirs"); isSet {
		dirs = v.list("log.dirs")
	}
	return Storage{
		Dirs:                       dirs,
		RetentionCheck:             v.millis("log.retention.check.interval.ms"),
		InitialTaskDelay:           v.millis("log.initial.task.delay.ms"),
		RecoveryCheckpointInterval: v.millis("log.flush.offset.checkpoint.interval.ms"),
		StartCheckpointInterval:    v.millis("log.flush.start.offset.checkpoint.interval.ms"),
		HWCheckpointInterval:       v.millis("replica.high.watermark.checkpoint.interval.ms"),
		ReserveBytes:               v.int64("gracchus.log.reserve.bytes"),
		JournalBytes:               v.int64("gracchus.log.journal.bytes"),
		StallTimeout:               v.millis("gracchus.log.dir.stall.timeout.ms"),
		MaxOpenFiles:               int(v.int32("gracchus.log.max.open.files")),
	}
}

func scrubOf(v values) Scrub {
	return Scrub{Period: v.millis("gracchus.log.scrub.period.ms"), MaxBytesPerSecond: v.int64("gracchus.log.scrub.max.bytes.per.second")}
}

func cleanerOf(v values, given map[string]string) Cleaner {
	_, threadsGiven := given["log.cleaner.threads"]
	_, dedupeBytesGiven := given["log.cleaner.dedupe.buffer.size"]
	return Cleaner{
		ThreadsGiven:     threadsGiven,
		DedupeBytesGiven: dedupeBytesGiven,
		Enable:           v.bool("log.cleaner.enable"),
		Threads:          int(v.int32("log.cleaner.threads")),
		DedupeBytes:      v.int64("log.cleaner.dedupe.buffer.size"),
		DedupeLoadFactor: v.float64("log.cleaner.io.buffer.load.factor"),
		IOBytes:          int(v.int32("log.cleaner.io.buffer.size")),
		BytesPerSecond:   v.float64("log.cleaner.io.max.bytes.per.second"),
		Backoff:          v.millis("log.cleaner.backoff.ms"),
	}
}

func replicationOf(v values, given map[string]string) Replication {
	fetchers := 0 // means that the number depends on the cores
	if _, set := given["num.replica.fetchers"]; set {
		fetchers = max(int(v.int32("num.replica.fetchers")), 1)
	}
	return Replication{
		LagTimeMax:       v.millis("replica.lag.time.max.ms"),
		FetchWait:        v.millis("replica.fetch.wait.max.ms"),
		FetchMinBytes:    v.int32("replica.fetch.min.bytes"),
		FetchMaxBytes:    v.int32("replica.fetch.max.bytes"),
		ResponseMaxBytes: v.int32("replica.fetch.response.max.bytes"),
		FetchBackoff:     v.millis("replica.fetch.backoff.ms"),
		SocketTimeout:    v.millis("replica.socket.timeout.ms"),
		ElectionWait:     v.millis("gracchus.leader.election.wait.ms"),
		Fetchers:         fetchers,
		Samples:          int(v.int32("replication.quota.window.num")),
		SampleTime:       v.seconds("replication.quota.window.size.seconds"),
		MoveSamples:      int(v.int32("alter.log.dirs.replication.quota.window.num")),
		MoveSampleTime:   v.seconds("alter.log.dirs.replication.quota.window.size.seconds"),
	}
}

func topicsOf(v values) Topics {
	return Topics{
		AutoCreate:               v.bool("auto.create.topics.enable"),
		DeleteEnable:             v.bool("delete.topic.enable"),
		NumPartitions:            v.int32("num.partitions"),
		DefaultReplicationFactor: v.int16("default.replication.factor"),
	}
}

func fetchOf(v values, given map[string]string) Fetch {
	const slots = "max.incremental.fetch.session.cache.slots"
	_, slotsGiven := given[slots]
	return Fetch{MaxBytes: v.int32("fetch.max.bytes"), MaxSessions: v.int32(slots), MaxSessionsGiven: slotsGiven}
}

func leadersOf(v values, given map[string]string) Leaders {
	_, intervalGiven := given["leader.imbalance.check.interval.seconds"]
	return Leaders{
		AutoRebalance:       v.bool("auto.leader.rebalance.enable"),
		ImbalanceCheck:      v.seconds("leader.imbalance.check.interval.seconds"),
		ImbalanceCheckGiven: intervalGiven,
		ImbalancePercentage: v.int32("leader.imbalance.per.broker.percentage"),
	}
}

func offsetsOf(v values) Offsets {
	return Offsets{
		Partitions:        v.int32("offsets.topic.num.partitions"),
		ReplicationFactor: v.int16("offsets.topic.replication.factor"),
		SegmentBytes:      v.int32("offsets.topic.segment.bytes"),
		Codec:             int8(v.int32("offsets.topic.compression.codec")),
		Retention:         v.minutes("offsets.retention.minutes"),
		RetentionCheck:    v.millis("offsets.retention.check.interval.ms"),
		CommitTimeout:     v.millis("offsets.commit.timeout.ms"),
		RequiredAcks:      v.int16("offsets.commit.required.acks"),
		LoadBufferBytes:   v.int32("offsets.load.buffer.size"),
		MetadataMaxBytes:  v.int32("offset.metadata.max.bytes"),
	}
}

func groupsOf(v values) Groups {
	return Groups{
		MinSessionTimeout:     v.millis("group.min.session.timeout.ms"),
		MaxSessionTimeout:     v.millis("group.max.session.timeout.ms"),
		InitialRebalanceDelay: v.millis("group.initial.rebalance.delay.ms"),
		MaxSize:               v.int32("group.max.size"),
		MemoryBytes:           v.int64("gracchus.group.memory.bytes"),
	}
}

func transactionsOf(v values) Transactions {
	return Transactions{
		Partitions:        v.int32("transaction.state.log.num.partitions"),
		ReplicationFactor: v.int16("transaction.state.log.replication.factor"),
		MinISR:            v.int32("transaction.state.log.min.isr"),
		SegmentBytes:      v.int32("transaction.state.log.segment.bytes"),
		MaxTimeout:        v.millis("transaction.max.timeout.ms"),
		Expiration:        v.millis("transactional.id.expiration.ms"),
		AbortCheck:        v.millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
		ExpirationCheck:   v.millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
		LoadBufferBytes:   v.int32("transaction.state.log.load.buffer.size"),
		Verify:            v.bool("transaction.partition.verification.enable"),
		MemoryBytes:       v.int64("gracchus.transaction.memory.bytes"),
	}
}
