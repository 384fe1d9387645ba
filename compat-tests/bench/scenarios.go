package main

import (
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/clusters"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/groups"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/large"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/manybrokers"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/mirrors"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/queues"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/relay"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/tiered"
)

func scenarios() []runner.Scenario {
	return []runner.Scenario{
		{
			Name: "produce", About: "processor time of producing, over size of records and batches, codec, acks",
			Quick: 180 * time.Second, Full: 14 * time.Minute, Run: single.ProduceScenario,
		},
		{
			Name: "consume", About: "processor time of consuming, over size of records and batches, codec",
			Quick: 140 * time.Second, Full: 9 * time.Minute, Run: single.ConsumeScenario,
		},
		{
			Name: "latency", About: "from the producer's schedule to the consumer, at 2,000 records a second",
			Quick: 80 * time.Second, Full: 5 * time.Minute, Run: single.LatencyScenario,
		},
		{
			Name: "tls", About: "TLS 1.3: processor time of producing, consuming and of new connections",
			Quick: 5 * time.Minute, Full: 13 * time.Minute, Run: single.TLSScenario,
		},
		{
			Name: "acls", About: "processor time of small requests, without ACLs and with 10,000",
			Quick: 100 * time.Second, Full: 2 * time.Minute, Run: single.ACLsScenario,
		},
		{
			Name: "many-clients", About: "small requests of 1,000 producers, with 200 waiting consumers, and with 50 partitions in each",
			Quick: 2 * time.Minute, Full: 12 * time.Minute, Run: single.ManyClientsScenario,
		},
		{
			Name: "one-core", About: "the highest rate of small requests of a broker that has one core",
			Quick: 2 * time.Minute, Full: 3 * time.Minute, Run: single.OneCoreScenario,
		},
		{
			Name: "synced", About: "flush.messages=1: batches a second of 100 producers, on one partition and on 100, and without it",
			Quick: 2 * time.Minute, Full: 9 * time.Minute, Run: single.SyncedScenario,
		},
		{
			Name: "background", About: "p99 of a produce while a backlog is read from the disk, a topic is compacted, a broker catches up, or the scrubber runs",
			Quick: 3 * time.Minute, Full: 22 * time.Minute, Run: single.BackgroundScenario,
		},
		{
			Name: "tenfold", About: "10,000 producers, 50,000 partitions and 10,000 idle topics, each beside a tenth of that",
			Quick: 5 * time.Minute, Full: 8 * time.Minute, Run: clusters.TenfoldScenario,
		},
		{
			Name: "tiered", About: "tiered storage: uploads, remote reads, a slow store, a start with a million remote segments",
			Quick: 17 * time.Minute, Full: 53 * time.Minute, Run: tiered.Scenario,
			PeerTools: []string{"tiered-plugin"},
		},
		{
			Name: "partitions", About: "10,000 partitions: creating them, idle, ten of them active, the cost of an idle fetch",
			Quick: 180 * time.Second, Full: 15 * time.Minute, Run: single.PartitionsScenario,
		},
		{
			Name: "connections", About: "5,000 idle connections: memory and processor time",
			Quick: 35 * time.Second, Full: 2 * time.Minute, Run: single.ConnectionsScenario,
		},
		{
			Name: "startup", About: "from exec to the first acknowledged record, in an empty directory",
			Quick: 25 * time.Second, Full: time.Minute, Run: single.StartupScenario,
		},
		{
			Name: "restart", About: "the same after kill -9, with records in 1,000 partitions",
			Quick: 45 * time.Second, Full: 2 * time.Minute, Run: single.RestartScenario,
		},
		{
			Name: "memory", About: "resident when idle and under load",
			Quick: 35 * time.Second, Full: 3 * time.Minute, Run: single.MemoryScenario,
		},
		{
			Name: "group-commits", About: "processor time of committing offsets, with 8 and 500 groups",
			Quick: 40 * time.Second, Full: 4 * time.Minute, Run: groups.CommitsScenario,
		},
		{
			Name: "group-members", About: "100 members join a group; heartbeats of 1,000",
			Quick: 35 * time.Second, Full: 6 * time.Minute, Run: groups.MembersScenario,
		},
		{
			Name: "group-load", About: "a start with a million committed offsets",
			Quick: 45 * time.Second, Full: 65 * time.Second, Run: groups.LoadScenario,
		},
		{
			Name: "group-assignment", About: "Kafka 4's consumer groups: 100 members form a group, one more joins 1,000; beside Kafka 4.3.1",
			Quick: 3 * time.Minute, Full: 5 * time.Minute, Run: groups.AssignmentScenario,
			PeerTools: []string{"kafka-4.3"},
		},
		{
			Name:  groups.StreamsName,
			About: "a streams group of 1,000 members with 10,000 tasks: its start, at rest, rolling restarts; beside Kafka 4.3.1",
			Quick: 12 * time.Minute, Full: 20 * time.Minute, Run: groups.StreamsScenario,
			PeerTools: []string{"kafka-4.3"},
		},
		{
			Name: "queues", About: "share groups: processor time and latency, beside Kafka 4.3.1 and RabbitMQ",
			Quick: 5 * time.Minute, Full: 25 * time.Minute, Run: queues.Scenario,
			PeerTools: []string{"kafka-4.3", "rabbitmq"},
		},
		{
			Name: "jobs", About: "queues for jobs: 32 slow workers, order by key, a million waiting jobs; beside Kafka 4.3.1",
			Quick: 5 * time.Minute, Full: 39 * time.Minute, Run: queues.JobsScenario,
			PeerTools: []string{"kafka-4.3"},
		},
		{
			Name: "transactions", About: "transactions of ten records, of one producer and of eight",
			Quick: 60 * time.Second, Full: 10 * time.Minute, Run: single.TransactionsScenario,
			PeerTools: []string{"kafka-4.3"},
		},
		{
			Name: "relay-routes", About: "processor time of routes to three targets, beside RabbitMQ",
			Quick: 50 * time.Second, Full: 3 * time.Minute, Run: relay.RoutesScenario,
			PeerTools: []string{"rabbitmq"},
		},
		{
			Name: "relay-half", About: "processor time of half messages with their commits, beside RocketMQ",
			Quick: 90 * time.Second, Full: 5 * time.Minute, Run: relay.HalfScenario,
			PeerTools: []string{"rocketmq"},
		},
		{
			Name: "relay-timers", About: "processor time and lateness of timers, beside RocketMQ",
			Quick: 130 * time.Second, Full: 9 * time.Minute, Run: relay.TimersScenario,
			PeerTools: []string{"rocketmq"},
		},
		{
			Name: "relay-waiting", About: "1 and 10 million waiting timers on three brokers: memory, and a new leader",
			Quick: 150 * time.Second, Full: 5 * time.Minute, Run: relay.WaitingScenario,
		},
		{
			Name: "relay-dedup", About: "1 and 10 million ids against duplicates, a tenth in a quick run: memory, and a new leader",
			Quick: 90 * time.Second, Full: 5 * time.Minute, Run: relay.DedupScenario,
		},
		{
			Name:  mirrors.CopyName,
			About: "mirrors: a backlog, latency, 50 ms between the sites, producers during a first copy; beside MirrorMaker 2",
			Quick: 5 * time.Minute, Full: 20 * time.Minute, Run: mirrors.CopyScenario,
			Tools: []string{"ip"}, PeerTools: []string{"kafka-4.3", "mirror-maker"},
		},
		{
			Name: mirrors.IdleName, About: "mirrors: 1,000 and 10,000 idle partitions; beside MirrorMaker 2 in a full run",
			Quick: 170 * time.Second, Full: 26 * time.Minute, Run: mirrors.IdleScenario,
			PeerTools: []string{"kafka-4.3", "mirror-maker"},
		},
		{
			Name: "cluster-mix", About: "three brokers: TLS, lz4, two groups and a compacted topic, also during a rolling restart",
			Quick: 8 * time.Minute, Full: 30 * time.Minute, Run: clusters.MixScenario,
		},
		{
			Name: "cluster-produce", About: "three brokers: processor time of producing to three replicas",
			Quick: 70 * time.Second, Full: 7 * time.Minute, Run: clusters.ProduceScenario,
		},
		{
			Name: "cluster-latency", About: "three brokers: from the producer's schedule to the consumer, at 1,000 records a second",
			Quick: 70 * time.Second, Full: 7 * time.Minute, Run: clusters.LatencyScenario,
		},
		{
			Name: "cluster-failover", About: "three brokers: 10,000 partitions, the controller killed",
			Quick: 300 * time.Second, Full: 10 * time.Minute, Run: clusters.FailoverScenario,
		},
		{
			Name: "cluster-shutdown", About: "three brokers: from SIGTERM to the end of one that leads 1,000 partitions",
			Quick: 60 * time.Second, Full: 20 * time.Minute, Run: clusters.ShutdownScenario,
		},
		{
			Name: "cluster-reassign", About: "three brokers: one request moves 10,000 partitions, small topics are created meanwhile",
			Quick: 90 * time.Second, Full: 4 * time.Minute, Run: clusters.ReassignScenario,
		},
		{
			Name: "cluster-move", About: "three brokers: processor time of moving data between brokers and disks",
			Quick: 100 * time.Second, Full: 5 * time.Minute, Run: clusters.MoveScenario,
		},
		{
			Name: clusters.MoveLatencyName, About: "three brokers: latency of a producer while data moves between brokers",
			Quick: 150 * time.Second, Full: 6 * time.Minute, Run: clusters.MoveLatencyScenario,
		},
		{
			Name: "cluster-transactions", About: "three brokers: transactions of ten records, of one producer and of eight",
			Quick: 120 * time.Second, Full: 9 * time.Minute, Run: clusters.TransactionsScenario,
		},
		{
			Name: "cluster-memory", About: "three brokers: resident when idle and under load",
			Quick: 60 * time.Second, Full: 5 * time.Minute, Run: clusters.MemoryScenario,
		},
		{
			Name:  manybrokers.Name,
			About: "60 brokers: new leaders after a crash or freeze, requests to ZooKeeper, the cost of Metadata and of an idle broker",
			Quick: 8 * time.Minute, Full: 13 * time.Minute, Run: manybrokers.Scenario,
		},
		{
			Name: manybrokers.SimulatedName, About: "60 and 200 simulated brokers: new leaders after a crash or a loss of power",
			Quick: 10 * time.Minute, Full: 10 * time.Minute, Run: manybrokers.SimulatedScenario,
		},
		{
			Name: large.Name, About: "a million partitions on 200 light brokers, 100,000 on three real ones, slow and idle clients, groups, the tools",
			Quick: 10 * time.Minute, Full: 25 * time.Minute, Run: large.Scenario,
		},
		{
			Name: outages.Name, About: "three brokers: how long four clients wait in restarts, crashes and broken networks; also beside Kafka 4.3.1",
			Quick: 2 * time.Hour, Full: 200 * time.Minute, Run: outages.Scenario,
			Tools: []string{"ip", "clients-4.3", "python"}, PeerTools: []string{"kafka-4.3"},
		},
	}
}
