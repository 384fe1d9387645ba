package config

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// Broker is an immutable snapshot of the broker's settings. [Settings.Broker] returns the current
// one.
type Broker struct {
	ID            int32  // broker.id; −1: take the id from meta.properties, or let ZooKeeper generate one
	IDGeneration  bool   // broker.id.generation.enable
	ReservedMaxID int32  // reserved.broker.max.id: generated ids are larger
	Rack          string // broker.rack; "" means none, unless EmptyRack is set
	EmptyRack     bool   // broker.rack is empty: as in Kafka, the broker is in a rack with the name ""
	Listeners     []Listener
	Advertised    []Listener     // in the order of advertised.listeners; port 0 means the port that the listener got
	InterBroker   string         // name of the listener for connections between brokers
	ControlPlane  string         // name of the listener for controller requests; "" means InterBroker
	TLS           map[string]TLS // of the listeners that use TLS, by name
	Network       Network
	Quotas        Quotas
	ZooKeeper     ZooKeeper
	Storage       Storage
	Cleaner       Cleaner
	Scrub         Scrub
	Topics        Topics
	Leaders       Leaders
	Fetch         Fetch
	Replication   Replication
	Producers     Producers
	Offsets       Offsets
	Groups        Groups
	Transactions  Transactions
	// RelayMemoryBytes (gracchus.relay.memory.bytes) limits the memory for relay topics. 0 means a share of the heap limit.
	RelayMemoryBytes int64

	MirrorSourcesDir     string            // gracchus.mirror.sources.dir
	MirrorBytesPerSecond int64             // gracchus.mirror.max.bytes.per.second; 0 means no limit
	Mirrors              map[string]string // the unparsed dynamic settings that define the mirrors; nil without any

	Remote         *remoteconfig.Config // nil if tiered storage is off
	Shutdown       Shutdown
	Authorizer     Authorizer
	RequestTimeout time.Duration // request.timeout.ms: broker to broker
	// FailoverTimeout is gracchus.failover.timeout.ms. If a broker is silent for this long, the other brokers vote to take
	// over its partitions. With 0, this broker does not vote.
	FailoverTimeout time.Duration
	ClusterName     string // gracchus.cluster.name; "" if the cluster has none
	protocolVersion string // inter.broker.protocol.version as given, e.g. "3.9-IV0"
	AllowsFaults    bool   // gracchus.faults.enable

	DelegationTokens     DelegationTokens
	SASL                 map[string]SASL // the settings of authentication, by the names of listeners that have it
	InterBrokerMechanism string          // sasl.mechanism.inter.broker.protocol; see OwnLogin
	JVM                  JVM
	Web                  Web
	CruiseControl        *CruiseControl  // nil: Cruise Control gets no metrics from this broker
	SchemaRegistry       *SchemaRegistry // nil: the console decodes no records

	// The broker creates these users and topics when it starts.
	SCRAMUsers      map[string]Secret            // gracchus.scram.users: passwords by name
	NewTopicConfigs map[string]map[string]string // the configurations of Topics.Create, by topic

	// GroupProperties has, by name, the properties that the operator has set for consumer groups, share groups
	// and version 2 transactions.
	GroupProperties map[string]string

	Throttles Throttles

	Log Topic // the configuration of a topic without overrides
}

// Listener is one address to listen on or to advertise.
type Listener struct {
	Name             string // in upper case, as in Kafka
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host             string // without brackets; "" or "0.0.0.0" or "::" listens everywhere
	Port             int    // 0: the kernel chooses one
}

// Network has the limits of connections.
type Network struct {
	MaxRequestBytes     int32            // socket.request.max.bytes
	MaxConnections      int32            // max.connections
	MaxConnectionsPerIP int32            // max.connections.per.ip
	MaxPerIPOverrides   map[string]int32 // max.connections.per.ip.overrides, by host name or address
	MaxPerListener      map[string]int32 // max.connections of each listener, by the listener's name
	MaxRate             int32            // max.connection.creation.rate
	MaxRatePerListener  map[string]int32 // the same for each listener, by its name
	MaxIdle             time.Duration    // connections.max.idle.ms; < 0: no limit
	FailedLoginDelay    time.Duration    // connection.failed.authentication.delay.ms
}

// Quotas says over which time the use of quotas is measured. The quotas themselves are in ZooKeeper.
type Quotas struct {
	Samples              int           // quota.window.num
	SampleTime           time.Duration // quota.window.size.seconds
	ControllerSamples    int           // controller.quota.window.num
	ControllerSampleTime time.Duration // controller.quota.window.size.seconds
}

// ZooKeeper says how to reach the ZooKeeper that keeps the cluster state.
type ZooKeeper struct {
	Embedded bool // zookeeper.connect=embedded, or no file given
	// EmbeddedListen (gracchus.zookeeper.listen) is the TCP address at which other brokers and
	// tools reach the embedded ZooKeeper. "" means none.
	EmbeddedListen string
	Servers        []string // host:port; empty when embedded
	Chroot         string   // "" or "/path" without a final slash
	SessionTimeout time.Duration
	ConnectTimeout time.Duration
	MaxInFlight    int
	MaxPacketBytes int             // -Djute.maxbuffer: limits a request to ZooKeeper; 0 means the default
	SetACL         bool            // zookeeper.set.acl
	Login          *ZooKeeperLogin // nil: this broker does not authenticate
	// Users has the passwords of the users who can authenticate to the embedded ZooKeeper, by name.
	// If it is nil, nobody can.
	Users         map[string]Secret
	LoginRequired bool // the embedded ZooKeeper serves only those who have authenticated
	TLS           *TLS // nil without TLS
}

// Storage has the settings of log directories.
type Storage struct {
	Dirs                       []string
	RetentionCheck             time.Duration // log.retention.check.interval.ms
	InitialTaskDelay           time.Duration // log.initial.task.delay.ms
	RecoveryCheckpointInterval time.Duration // log.flush.offset.checkpoint.interval.ms
	StartCheckpointInterval    time.Duration // log.flush.start.offset.checkpoint.interval.ms
	HWCheckpointInterval       time.Duration // replica.high.watermark.checkpoint.interval.ms
	ReserveBytes               int64         // gracchus.log.reserve.bytes: space reserved in each directory for a full disk; 0 means none
	JournalBytes               int64         // gracchus.log.journal.bytes
	// StallTimeout is gracchus.log.dir.stall.timeout.ms. If a directory completes no write for this
	// long, other brokers take over its partitions. 0 means never.
	StallTimeout time.Duration
	// MaxOpenFiles (gracchus.log.max.open.files) limits the open files of logs. 0 means a share of
	// the process's limit.
	MaxOpenFiles int
}

// Scrub has the settings of the scrubber, which reads all logs to find damage. They apply to each log directory.
type Scrub struct {
	Period            time.Duration // gracchus.log.scrub.period.ms
	MaxBytesPerSecond int64         // gracchus.log.scrub.max.bytes.per.second; 0 switches the scrubber off
}

// Cleaner has the settings of log compaction. All threads together share the memory and the rate.
type Cleaner struct {
	Enable           bool          // log.cleaner.enable
	Threads          int           // log.cleaner.threads
	DedupeBytes      int64         // log.cleaner.dedupe.buffer.size: the most memory for keys
	DedupeLoadFactor float64       // log.cleaner.io.buffer.load.factor: the share of DedupeBytes that may be used
	IOBytes          int           // log.cleaner.io.buffer.size
	BytesPerSecond   float64       // log.cleaner.io.max.bytes.per.second, read and written
	Backoff          time.Duration // log.cleaner.backoff.ms: the pause when there is nothing to do

	// These are false if Threads or DedupeBytes has its default. A broker then chooses a value that fits its host.
	ThreadsGiven, DedupeBytesGiven bool
}

// Topics has the settings for creating and deleting topics.
type Topics struct {
	AutoCreate               bool
	DeleteEnable             bool
	NumPartitions            int32
	DefaultReplicationFactor int16
	Create                   []NewTopic // gracchus.create.topics
}

// NewTopic is a topic that the broker creates when it starts.
type NewTopic struct {
	Name              string
	Partitions        int32 // -1: the default
	ReplicationFactor int16 // -1: the default
}

// Leaders says when the controller moves leadership back to the preferred replicas.
type Leaders struct {
	AutoRebalance       bool          // auto.leader.rebalance.enable
	ImbalanceCheck      time.Duration // leader.imbalance.check.interval.seconds
	ImbalanceCheckGiven bool          // the operator has set that interval, so the controller checks at no other time
	ImbalancePercentage int32         // leader.imbalance.per.broker.percentage
}

// Fetch has the limits of Fetch requests.
type Fetch struct {
	MaxBytes    int32 // fetch.max.bytes
	MaxSessions int32 // max.incremental.fetch.session.cache.slots
	// MaxSessionsGiven is false if MaxSessions is only Kafka's default. The broker then ignores MaxSessions, and limits the
	// sessions only by their memory.
	MaxSessionsGiven bool
	// NearestReplica (replica.selector.class): leaders tell consumers to read from a replica in
	// their own rack.
	NearestReplica bool
}

// Replication has the settings of followers.
type Replication struct {
	LagTimeMax       time.Duration // replica.lag.time.max.ms
	FetchWait        time.Duration // replica.fetch.wait.max.ms
	FetchMinBytes    int32         // replica.fetch.min.bytes
	FetchMaxBytes    int32         // replica.fetch.max.bytes, of one partition
	ResponseMaxBytes int32         // replica.fetch.response.max.bytes
	FetchBackoff     time.Duration // replica.fetch.backoff.ms
	SocketTimeout    time.Duration // replica.socket.timeout.ms
	ElectionWait     time.Duration // gracchus.leader.election.wait.ms: how long an election waits for absent replicas after a crash
	Fetchers         int           // num.replica.fetchers; 0 if it is not set: the number then depends on the cores

	// The windows over which throttled rates are measured: for replication, and for moves between log directories.
	Samples        int           // replication.quota.window.num
	SampleTime     time.Duration // replication.quota.window.size.seconds
	MoveSamples    int           // alter.log.dirs.replication.quota.window.num
	MoveSampleTime time.Duration // alter.log.dirs.replication.quota.window.size.seconds
}

// Throttles are the limits of replication in bytes per second. They are only in the dynamic configuration.
// math.MaxInt64 means no limit.
type Throttles struct {
	Leader   int64 // leader.replication.throttled.rate
	Follower int64 // follower.replication.throttled.rate
	Moves    int64 // replica.alter.log.dirs.io.max.bytes.per.second
}

// Producers says how long the state of idle producers is kept.
type Producers struct {
	Expiration      time.Duration // producer.id.expiration.ms
	ExpirationCheck time.Duration // producer.id.expiration.check.interval.ms
}

// Shutdown has the settings of the controlled shutdown, which moves leadership to other brokers
// first.
type Shutdown struct {
	Controlled   bool          // controlled.shutdown.enable
	Tries        int           // controlled.shutdown.max.retries; includes the first try
	RetryBackoff time.Duration // controlled.shutdown.retry.backoff.ms
	Linger       time.Duration // gracchus.shutdown.linger.ms: how long the broker stays up afterwards, to tell clients the new leaders
}

// Offsets has the settings of committed offsets and of their topic, __consumer_offsets.
type Offsets struct {
	Partitions        int32
	ReplicationFactor int16
	SegmentBytes      int32
	Codec             int8          // offsets.topic.compression.codec: a record.Codec
	Retention         time.Duration // offsets.retention.minutes
	RetentionCheck    time.Duration // offsets.retention.check.interval.ms
	CommitTimeout     time.Duration // offsets.commit.timeout.ms
	RequiredAcks      int16         // offsets.commit.required.acks: -1, 0 or 1
	LoadBufferBytes   int32         // offsets.load.buffer.size
	MetadataMaxBytes  int32         // offset.metadata.max.bytes, in UTF-16 units
}

// Groups has the limits of consumer groups.
type Groups struct {
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms
	MaxSize               int32         // group.max.size
	MemoryBytes           int64         // gracchus.group.memory.bytes; 0 means a share of the heap limit
}

// Transactions has the settings of transactions and of their topic, __transaction_state.
type Transactions struct {
	Partitions        int32
	ReplicationFactor int16
	MinISR            int32
	SegmentBytes      int32
	MaxTimeout        time.Duration // transaction.max.timeout.ms
	Expiration        time.Duration // transactional.id.expiration.ms
	AbortCheck        time.Duration // transaction.abort.timed.out.transaction.cleanup.interval.ms
	ExpirationCheck   time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms
	LoadBufferBytes   int32         // transaction.state.log.load.buffer.size
	// Verify is transaction.partition.verification.enable: before the first append of a transaction
	// to a partition, the broker asks the coordinator whether the transaction is open there.
	Verify      bool
	MemoryBytes int64 // gracchus.transaction.memory.bytes; 0 means a share of the heap limit
}
