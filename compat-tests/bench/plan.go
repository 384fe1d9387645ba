package main

import (
	"fmt"
	"regexp"
	"time"
)

// scale sets how much is measured.
type scale struct {
	name         string
	only         *regexp.Regexp // measure only the loads or cells whose names match, where a scenario has many; nil means all
	rounds       int
	warmUp       time.Duration // the longest warm-up for one cell, for each JVM; 0 means that no subject warms up
	every        int           // produce and consume measure every n-th load; 1 means all
	heat         int64         // bytes in the small segments that heat Kafka's tiered storage
	smallBatches int64
	largeBatches int64         // and of 1 MiB
	short        int           // rounds with short turns, for small differences
	latency      time.Duration // duration of a turn at a fixed rate
	idle         time.Duration // duration of a turn with little or no load
	periodic     time.Duration // the same for an idle broker; shorter turns get unequal shares of Kafka's periodic work
	starts       int           // rounds of starting with an empty directory
	restarts     int           // rounds of starting after kill -9
	long         int           // rounds of slow measurements
	partitions   int           // number of partitions, most of them idle
	connections  int           // number of idle connections
	handshakes   int           // new TLS connections in a turn
	killed       int           // partitions with records at a kill -9
	session      time.Duration // ZooKeeper session timeout of a controller that is killed
	handedOver   int           // partitions led by a broker that is stopped
	commits      time.Duration // duration of a turn of offset commits
	joining      int           // members that join a group at the same time
	heartbeating int           // members that send heartbeats
	offsets      int           // committed offsets to load

	streamsHeartbeat time.Duration // the interval of a streams group; all its other times follow from it

	handshakeHeat int           // new TLS connections that each broker gets before they are measured
	transactions  time.Duration // duration of a turn of transactions

	batchedMessages int           // in a turn of a relay topic with batches
	singleMessages  int           // in a turn without batches, and in each turn of a peer
	jvmHeat         time.Duration // how long a JVM gets a denser load before its warm-up
	timerDelay      time.Duration // the shortest delay of a timer
	waitingTimers   int           // in one partition
	dedupIDs        int           // in the window of one partition

	queuedMessages int // in a turn of a queue without batches, and in its short backlog
	longBacklog    int // messages

	clients  int           // producers of a crowd, and their partitions; a multiple of 20
	crowd    time.Duration // duration of a turn of a crowd
	diskless bool          // crowds have their files in memory, so that a busy disk does not hold them up

	backlog     int64         // bytes of values that background work reads, compacts or copies
	grownTopics int           // topics of a cluster before it grows tenfold; each has half as many partitions as there are clients
	longIdle    time.Duration // long enough for the periodic work of an idle broker

	remoteSegments int // at a start, before they grow tenfold
	tieredRounds   int // of uploads, remote reads, and starts with remote segments

	mirrorMakerInAll bool // MirrorMaker is the peer in all cells of mirrors, and not only for the backlog

	restartEvery time.Duration // the time for each broker in a rolling restart, at least
	rest         time.Duration // before an outage; franz-go may delay a load of metadata by 5 s, and then waits 5 s for the next
	fewClients   bool          // an outage has only the probes and franz-go

	manyBrokers   int           // real processes of a large cluster
	rackedSession time.Duration // their ZooKeeper session timeout
	simulated     []int         // the sizes of simulated clusters

	large largeSizes // of the scenario scale

	spare       int64 // bytes of free memory that a turn needs besides its files, because the client and Kafka grow, too
	busyMachine bool  // other programs may leave no processor idle
}

// scales returns the scales by name. tiny only checks that the benchmark works.
func scales() map[string]scale {
	return map[string]scale{
		"quick": {
			name: "quick", rounds: 3, warmUp: 90 * time.Second, every: 1, heat: 100e6, smallBatches: 150e6, largeBatches: 600e6, short: 30, latency: 5 * time.Second, idle: 4 * time.Second,
			starts: 5, restarts: 2, long: 2, partitions: 10000, connections: 5000, handshakes: 300, killed: 1000,
			session: 6 * time.Second, handedOver: 1000,
			commits: 2 * time.Second, joining: 100, heartbeating: 1000, offsets: 1e6, streamsHeartbeat: 5 * time.Second,
			handshakeHeat: 15000, transactions: 2 * time.Second,
			batchedMessages: 100000, singleMessages: 20000, jvmHeat: 30 * time.Second, timerDelay: time.Second, waitingTimers: 10e6, dedupIDs: 1e6,
			queuedMessages: 5000, longBacklog: 1e6,
			clients: 1000, crowd: 3 * time.Second,
			backlog: 400e6, grownTopics: 10, longIdle: 30 * time.Second, remoteSegments: 1e5, tieredRounds: 7,
			restartEvery: 15 * time.Second, rest: 10 * time.Second, periodic: 15 * time.Second, spare: 256 << 20,
			manyBrokers: 60, rackedSession: 18 * time.Second, simulated: []int{60, 200},
			large: largeSizes{
				light: lightSize{10_000, 40}, replicated: 5000, groups: 5000, acls: 5000, backedUp: 3500, fewer: 5, varied: true,
				limit: time.Minute, idle: 10 * time.Second, groupsIdle: 10 * time.Second, warmUp: 30 * time.Second,
				zooKeeperOptions: []string{"-Xmx1g"}, deletions: 5000,
			},
		},
		"full": {
			name: "full", rounds: 5, warmUp: 20 * time.Minute, every: 1, heat: 200e6, smallBatches: 150e6, largeBatches: 600e6, short: 80, latency: 10 * time.Second, idle: 6 * time.Second,
			starts: 10, restarts: 5, long: 3, partitions: 10000, connections: 5000, handshakes: 1000, killed: 1000,
			session: 6 * time.Second, handedOver: 1000,
			commits: 2 * time.Second, joining: 100, heartbeating: 1000, offsets: 1e6, streamsHeartbeat: 5 * time.Second,
			handshakeHeat: 15000, transactions: 4 * time.Second,
			batchedMessages: 200000, singleMessages: 50000, jvmHeat: 30 * time.Second, timerDelay: time.Second, waitingTimers: 10e6, dedupIDs: 10e6,
			queuedMessages: 5000, longBacklog: 1e6,
			clients: 1000, crowd: 4 * time.Second,
			backlog: 1e9, grownTopics: 10, longIdle: time.Minute, remoteSegments: 1e5, tieredRounds: 7, mirrorMakerInAll: true,
			restartEvery: 15 * time.Second, rest: 10 * time.Second, periodic: 15 * time.Second, spare: 256 << 20,
			manyBrokers: 60, rackedSession: 18 * time.Second, simulated: []int{60, 200},
			large: largeSizes{
				light: lightSize{200_000, 200}, replicated: 100_000, groups: 50_000, acls: 50_000, backedUp: 35_000, fewer: 1, varied: true,
				limit: 3 * time.Minute, idle: 10 * time.Second, warmUp: 80 * time.Second, zooKeeperOptions: fastZooKeeper,
				groupsRest: sessionTimeout, groupsIdle: 2 * time.Minute, deletions: 5000,
			},
		},
		"tiny": {
			name: "tiny", rounds: 1, every: 5, heat: 1e6, smallBatches: 1e6, largeBatches: 3e6, short: 1, latency: 200 * time.Millisecond, idle: 100 * time.Millisecond,
			starts: 1, restarts: 1, long: 1, partitions: 20, connections: 20, handshakes: 5, killed: 10,
			session: time.Second, handedOver: 10,
			commits: 50 * time.Millisecond, joining: 10, heartbeating: 20, offsets: 10000, streamsHeartbeat: 50 * time.Millisecond,
			handshakeHeat: 5, transactions: 50 * time.Millisecond,
			batchedMessages: 1000, singleMessages: 100, timerDelay: 50 * time.Millisecond, waitingTimers: 10000, dedupIDs: 10000,
			queuedMessages: 50, longBacklog: 2000,
			clients: 20, crowd: time.Millisecond, diskless: true,
			backlog: 3e6, grownTopics: 1, longIdle: 10 * time.Millisecond, remoteSegments: 100, tieredRounds: 1,
			periodic: 100 * time.Millisecond, busyMachine: true, fewClients: true,
			manyBrokers: 4, rackedSession: 2 * time.Second,
			large: largeSizes{
				light: lightSize{200, 4}, replicated: 10, groups: 10, acls: 10, backedUp: 70, deletions: 100, fewer: 100,
				limit: 3 * time.Minute, idle: 100 * time.Millisecond, groupsIdle: 100 * time.Millisecond,
			},
		},
	}
}

func (s scale) bytes(batch int) int64 {
	if batch > 64<<10 {
		return s.largeBatches
	}
	return s.smallBatches
}

// some returns a part of the loads to measure, according to the scale.
func some[T fmt.Stringer](s scale, all []T) []T {
	var chosen []T
	for i := 0; i < len(all); i += s.every {
		if s.only == nil || s.only.MatchString(all[i].String()) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen
}

func selected[T fmt.Stringer](s scale, all []T) []T {
	s.every = 1
	return some(s, all)
}

// scenario is a part of the benchmark. Each one can run alone.
type scenario struct {
	name, about string
	quick, full time.Duration // expected duration on two idle cores; the warm-ups of JVMs may take much longer
	run         func(b *bench) error

	tools, peerTools []string // arguments of scripts/fetch
}

func scenarios() []scenario {
	return []scenario{
		{
			name: "produce", about: "processor time of producing, over size of records and batches, codec, acks",
			quick: 180 * time.Second, full: 14 * time.Minute, run: produceScenario,
		},
		{
			name: "consume", about: "processor time of consuming, over size of records and batches, codec",
			quick: 140 * time.Second, full: 9 * time.Minute, run: consumeScenario,
		},
		{
			name: "latency", about: "from the producer's schedule to the consumer, at 2,000 records a second",
			quick: 80 * time.Second, full: 5 * time.Minute, run: latencyScenario,
		},
		{
			name: "tls", about: "TLS 1.3: processor time of producing, consuming and of new connections",
			quick: 5 * time.Minute, full: 13 * time.Minute, run: tlsScenario,
		},
		{
			name: "acls", about: "processor time of small requests, without ACLs and with 10,000",
			quick: 100 * time.Second, full: 2 * time.Minute, run: aclsScenario,
		},
		{
			name: "many-clients", about: "small requests of 1,000 producers, with 200 waiting consumers, and with 50 partitions in each",
			quick: 2 * time.Minute, full: 12 * time.Minute, run: manyClientsScenario,
		},
		{
			name: "one-core", about: "the highest rate of small requests of a broker that has one core",
			quick: 2 * time.Minute, full: 3 * time.Minute, run: oneCoreScenario,
		},
		{
			name: "synced", about: "flush.messages=1: batches a second of 100 producers, on one partition and on 100, and without it",
			quick: 2 * time.Minute, full: 9 * time.Minute, run: syncedScenario,
		},
		{
			name: "background", about: "p99 of a produce while a backlog is read from the disk, a topic is compacted, a broker catches up, or the scrubber runs",
			quick: 3 * time.Minute, full: 22 * time.Minute, run: backgroundScenario,
		},
		{
			name: "tenfold", about: "10,000 producers, 50,000 partitions and 10,000 idle topics, each beside a tenth of that",
			quick: 5 * time.Minute, full: 8 * time.Minute, run: tenfoldScenario,
		},
		{
			name: "tiered", about: "tiered storage: uploads, remote reads, a slow store, a start with a million remote segments",
			quick: 17 * time.Minute, full: 53 * time.Minute, run: tieredScenario,
			peerTools: []string{"tiered-plugin"},
		},
		{
			name: "partitions", about: "10,000 partitions: creating them, idle, ten of them active, the cost of an idle fetch",
			quick: 180 * time.Second, full: 15 * time.Minute, run: partitionsScenario,
		},
		{
			name: "connections", about: "5,000 idle connections: memory and processor time",
			quick: 35 * time.Second, full: 2 * time.Minute, run: connectionsScenario,
		},
		{
			name: "startup", about: "from exec to the first acknowledged record, in an empty directory",
			quick: 25 * time.Second, full: time.Minute, run: startupScenario,
		},
		{
			name: "restart", about: "the same after kill -9, with records in 1,000 partitions",
			quick: 45 * time.Second, full: 2 * time.Minute, run: restartScenario,
		},
		{
			name: "memory", about: "resident when idle and under load",
			quick: 35 * time.Second, full: 3 * time.Minute, run: memoryScenario,
		},
		{
			name: "group-commits", about: "processor time of committing offsets, with 8 and 500 groups",
			quick: 40 * time.Second, full: 4 * time.Minute, run: groupCommitsScenario,
		},
		{
			name: "group-members", about: "100 members join a group; heartbeats of 1,000",
			quick: 35 * time.Second, full: 6 * time.Minute, run: groupMembersScenario,
		},
		{
			name: "group-load", about: "a start with a million committed offsets",
			quick: 45 * time.Second, full: 65 * time.Second, run: groupLoadScenario,
		},
		{
			name: "group-assignment", about: "Kafka 4's consumer groups: 100 members form a group, one more joins 1,000; beside Kafka 4.3.1",
			quick: 3 * time.Minute, full: 5 * time.Minute, run: assignmentScenario,
			peerTools: []string{"kafka-4.3"},
		},
		{
			name: streamsGroups, about: "a streams group of 1,000 members with 10,000 tasks: its start, at rest, rolling restarts; beside Kafka 4.3.1",
			quick: 12 * time.Minute, full: 20 * time.Minute, run: streamsScenario,
			peerTools: []string{"kafka-4.3"},
		},
		{
			name: "queues", about: "share groups: processor time and latency, beside Kafka 4.3.1 and RabbitMQ",
			quick: 5 * time.Minute, full: 25 * time.Minute, run: queuesScenario,
			peerTools: []string{"kafka-4.3", "rabbitmq"},
		},
		{
			name: "jobs", about: "queues for jobs: 32 slow workers, order by key, a million waiting jobs; beside Kafka 4.3.1",
			quick: 5 * time.Minute, full: 39 * time.Minute, run: jobsScenario,
			peerTools: []string{"kafka-4.3"},
		},
		{
			name: "transactions", about: "transactions of ten records, of one producer and of eight",
			quick: 60 * time.Second, full: 10 * time.Minute, run: transactionsScenario,
			peerTools: []string{"kafka-4.3"},
		},
		{
			name: "relay-routes", about: "processor time of routes to three targets, beside RabbitMQ",
			quick: 50 * time.Second, full: 3 * time.Minute, run: routesScenario,
			peerTools: []string{"rabbitmq"},
		},
		{
			name: "relay-half", about: "processor time of half messages with their commits, beside RocketMQ",
			quick: 90 * time.Second, full: 5 * time.Minute, run: halfScenario,
			peerTools: []string{"rocketmq"},
		},
		{
			name: "relay-timers", about: "processor time and lateness of timers, beside RocketMQ",
			quick: 130 * time.Second, full: 9 * time.Minute, run: timersScenario,
			peerTools: []string{"rocketmq"},
		},
		{
			name: "relay-waiting", about: "1 and 10 million waiting timers on three brokers: memory, and a new leader",
			quick: 150 * time.Second, full: 5 * time.Minute, run: waitingScenario,
		},
		{
			name: "relay-dedup", about: "1 and 10 million ids against duplicates, a tenth in a quick run: memory, and a new leader",
			quick: 90 * time.Second, full: 5 * time.Minute, run: dedupScenario,
		},
		{
			name: mirrorCopy, about: "mirrors: a backlog, latency, 50 ms between the sites, producers during a first copy; beside MirrorMaker 2",
			quick: 5 * time.Minute, full: 20 * time.Minute, run: mirrorCopyScenario,
			tools: []string{"ip"}, peerTools: []string{"kafka-4.3", "mirror-maker"},
		},
		{
			name: mirrorIdle, about: "mirrors: 1,000 and 10,000 idle partitions; beside MirrorMaker 2 in a full run",
			quick: 170 * time.Second, full: 26 * time.Minute, run: mirrorIdleScenario,
			peerTools: []string{"kafka-4.3", "mirror-maker"},
		},
		{
			name: "cluster-mix", about: "three brokers: TLS, lz4, two groups and a compacted topic, also during a rolling restart",
			quick: 8 * time.Minute, full: 30 * time.Minute, run: mixScenario,
		},
		{
			name: "cluster-produce", about: "three brokers: processor time of producing to three replicas",
			quick: 70 * time.Second, full: 7 * time.Minute, run: clusterProduceScenario,
		},
		{
			name: "cluster-latency", about: "three brokers: from the producer's schedule to the consumer, at 1,000 records a second",
			quick: 70 * time.Second, full: 7 * time.Minute, run: clusterLatencyScenario,
		},
		{
			name: "cluster-failover", about: "three brokers: 10,000 partitions, the controller killed",
			quick: 300 * time.Second, full: 10 * time.Minute, run: failoverScenario,
		},
		{
			name: "cluster-shutdown", about: "three brokers: from SIGTERM to the end of one that leads 1,000 partitions",
			quick: 60 * time.Second, full: 20 * time.Minute, run: shutdownScenario,
		},
		{
			name: "cluster-reassign", about: "three brokers: one request moves 10,000 partitions, small topics are created meanwhile",
			quick: 90 * time.Second, full: 4 * time.Minute, run: reassignScenario,
		},
		{
			name: "cluster-move", about: "three brokers: processor time of moving data between brokers and disks",
			quick: 100 * time.Second, full: 5 * time.Minute, run: moveScenario,
		},
		{
			name: moveLatency, about: "three brokers: latency of a producer while data moves between brokers",
			quick: 150 * time.Second, full: 6 * time.Minute, run: moveLatencyScenario,
		},
		{
			name: "cluster-transactions", about: "three brokers: transactions of ten records, of one producer and of eight",
			quick: 120 * time.Second, full: 9 * time.Minute, run: clusterTransactionsScenario,
		},
		{
			name: "cluster-memory", about: "three brokers: resident when idle and under load",
			quick: 60 * time.Second, full: 5 * time.Minute, run: clusterMemoryScenario,
		},
		{
			name: manyBrokers, about: "60 brokers: new leaders after a crash or freeze, requests to ZooKeeper, the cost of Metadata and of an idle broker",
			quick: 8 * time.Minute, full: 13 * time.Minute, run: manyBrokersScenario,
		},
		{
			name: simulatedBrokers, about: "60 and 200 simulated brokers: new leaders after a crash or a loss of power",
			quick: 10 * time.Minute, full: 10 * time.Minute, run: simulatedScenario,
		},
		{
			name: atScale, about: "a million partitions on 200 light brokers, 100,000 on three real ones, slow and idle clients, groups, the tools",
			quick: 10 * time.Minute, full: 25 * time.Minute, run: scaleScenario,
		},
		{
			name: outages, about: "three brokers: how long four clients wait in restarts, crashes and broken networks; also beside Kafka 4.3.1",
			quick: 2 * time.Hour, full: 200 * time.Minute, run: outagesScenario,
			tools: []string{"ip", "clients-4.3", "python"}, peerTools: []string{"kafka-4.3"},
		},
	}
}

func (s scenario) expected(at scale) time.Duration {
	if at.name == "full" {
		return s.full
	}
	return s.quick
}
