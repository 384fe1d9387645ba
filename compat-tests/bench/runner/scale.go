package runner

import (
	"fmt"
	"regexp"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// Scale sets how much is measured.
type Scale struct {
	Name         string
	Only         *regexp.Regexp // measure only the loads or cells whose names match, where a scenario has many; nil means all
	Rounds       int
	WarmUp       time.Duration // the longest warm-up for one cell, for each JVM; 0 means that no subject warms up
	every        int           // produce and consume measure every n-th load; 1 means all
	Heat         int64         // bytes in the small segments that heat Kafka's tiered storage
	SmallBatches int64
	LargeBatches int64         // and of 1 MiB
	ShortRounds  int           // rounds with short turns, for small differences
	Latency      time.Duration // duration of a turn at a fixed rate
	Idle         time.Duration // duration of a turn with little or no load
	Periodic     time.Duration // the same for an idle broker; shorter turns get unequal shares of Kafka's periodic work
	Starts       int           // rounds of starting with an empty directory
	Restarts     int           // rounds of starting after kill -9
	LongRounds   int           // rounds of slow measurements
	Partitions   int           // number of partitions, most of them idle
	Connections  int           // number of idle connections
	Handshakes   int           // new TLS connections in a turn
	Killed       int           // partitions with records at a kill -9
	Session      time.Duration // ZooKeeper session timeout of a controller that is killed
	HandedOver   int           // partitions led by a broker that is stopped
	Commits      time.Duration // duration of a turn of offset commits
	Joining      int           // members that join a group at the same time
	Heartbeating int           // members that send heartbeats
	Offsets      int           // committed offsets to load

	StreamsHeartbeat time.Duration // the interval of a streams group; all its other times follow from it

	HandshakeHeat int           // new TLS connections that each broker gets before they are measured
	Transactions  time.Duration // duration of a turn of transactions

	BatchedMessages int           // in a turn of a relay topic with batches
	SingleMessages  int           // in a turn without batches, and in each turn of a peer
	JVMHeat         time.Duration // how long a JVM gets a denser load before its warm-up
	TimerDelay      time.Duration // the shortest delay of a timer
	WaitingTimers   int           // in one partition
	DedupIDs        int           // in the window of one partition

	QueuedMessages int // in a turn of a queue without batches, and in its short backlog
	LongBacklog    int // messages

	Clients  int           // producers of a crowd, and their partitions; a multiple of 20
	Crowd    time.Duration // duration of a turn of a crowd
	Diskless bool          // crowds have their files in memory, so that a busy disk does not hold them up

	Backlog     int64         // bytes of values that background work reads, compacts or copies
	GrownTopics int           // topics of a cluster before it grows tenfold; each has half as many partitions as there are clients
	LongIdle    time.Duration // long enough for the periodic work of an idle broker

	RemoteSegments int // at a start, before they grow tenfold
	TieredRounds   int // of uploads, remote reads, and starts with remote segments

	MirrorMakerInAll bool // MirrorMaker is the peer in all cells of mirrors, and not only for the backlog

	RestartEvery time.Duration // the time for each broker in a rolling restart, at least
	Rest         time.Duration // before an outage; franz-go may delay a load of metadata by 5 s, and then waits 5 s for the next
	FewClients   bool          // an outage has only the probes and franz-go

	ManyBrokers   int           // real processes of a large cluster
	RackedSession time.Duration // their ZooKeeper session timeout
	Simulated     []int         // the sizes of simulated clusters

	Large LargeSizes // of the scenario scale

	Spare       int64 // bytes of free memory that a turn needs besides its files, because the client and Kafka grow, too
	BusyMachine bool  // other programs may leave no processor idle
}

// Scales returns the scales by name. tiny only checks that the benchmark works.
func Scales() map[string]Scale {
	return map[string]Scale{
		"quick": {
			Name: "quick", Rounds: 3, WarmUp: 90 * time.Second, every: 1, Heat: 100e6, SmallBatches: 150e6, LargeBatches: 600e6,
			ShortRounds: 30, Latency: 5 * time.Second, Idle: 4 * time.Second,
			Starts: 5, Restarts: 2, LongRounds: 2, Partitions: 10000, Connections: 5000, Handshakes: 300, Killed: 1000,
			Session: 6 * time.Second, HandedOver: 1000,
			Commits: 2 * time.Second, Joining: 100, Heartbeating: 1000, Offsets: 1e6, StreamsHeartbeat: 5 * time.Second,
			HandshakeHeat: 15000, Transactions: 2 * time.Second,
			BatchedMessages: 100000, SingleMessages: 20000, JVMHeat: 30 * time.Second, TimerDelay: time.Second, WaitingTimers: 10e6, DedupIDs: 1e6,
			QueuedMessages: 5000, LongBacklog: 1e6,
			Clients: 1000, Crowd: 3 * time.Second,
			Backlog: 400e6, GrownTopics: 10, LongIdle: 30 * time.Second, RemoteSegments: 1e5, TieredRounds: 7,
			RestartEvery: 15 * time.Second, Rest: 10 * time.Second, Periodic: 15 * time.Second, Spare: 256 << 20,
			ManyBrokers: 60, RackedSession: 18 * time.Second, Simulated: []int{60, 200},
			Large: LargeSizes{
				Light: light.Size{Partitions: 10_000, Brokers: 40}, Replicated: 5000, Groups: 5000, ACLs: 5000, BackedUp: 3500, Fewer: 5,
				Varied: true,
				Limit:  time.Minute, Idle: 10 * time.Second, GroupsIdle: 10 * time.Second, WarmUp: 30 * time.Second,
				ZooKeeperOptions: []string{"-Xmx1g"}, Deletions: 5000,
			},
		},
		"full": {
			Name: "full", Rounds: 5, WarmUp: 20 * time.Minute, every: 1, Heat: 200e6, SmallBatches: 150e6, LargeBatches: 600e6,
			ShortRounds: 80, Latency: 10 * time.Second, Idle: 6 * time.Second,
			Starts: 10, Restarts: 5, LongRounds: 3, Partitions: 10000, Connections: 5000, Handshakes: 1000, Killed: 1000,
			Session: 6 * time.Second, HandedOver: 1000,
			Commits: 2 * time.Second, Joining: 100, Heartbeating: 1000, Offsets: 1e6, StreamsHeartbeat: 5 * time.Second,
			HandshakeHeat: 15000, Transactions: 4 * time.Second,
			BatchedMessages: 200000, SingleMessages: 50000, JVMHeat: 30 * time.Second, TimerDelay: time.Second, WaitingTimers: 10e6, DedupIDs: 10e6,
			QueuedMessages: 5000, LongBacklog: 1e6,
			Clients: 1000, Crowd: 4 * time.Second,
			Backlog: 1e9, GrownTopics: 10, LongIdle: time.Minute, RemoteSegments: 1e5, TieredRounds: 7, MirrorMakerInAll: true,
			RestartEvery: 15 * time.Second, Rest: 10 * time.Second, Periodic: 15 * time.Second, Spare: 256 << 20,
			ManyBrokers: 60, RackedSession: 18 * time.Second, Simulated: []int{60, 200},
			Large: LargeSizes{
				Light: light.Size{Partitions: 200_000, Brokers: 200}, Replicated: 100_000, Groups: 50_000, ACLs: 50_000, BackedUp: 35_000,
				Fewer: 1, Varied: true,
				Limit: 3 * time.Minute, Idle: 10 * time.Second, WarmUp: 80 * time.Second, ZooKeeperOptions: fastZooKeeper,
				GroupsRest: timeout.Session, GroupsIdle: 2 * time.Minute, Deletions: 5000,
			},
		},
		"tiny": {
			Name: "tiny", Rounds: 1, every: 5, Heat: 1e6, SmallBatches: 1e6, LargeBatches: 3e6, ShortRounds: 1,
			Latency: 200 * time.Millisecond, Idle: 100 * time.Millisecond,
			Starts: 1, Restarts: 1, LongRounds: 1, Partitions: 20, Connections: 20, Handshakes: 5, Killed: 10,
			Session: time.Second, HandedOver: 10,
			Commits: 50 * time.Millisecond, Joining: 10, Heartbeating: 20, Offsets: 10000, StreamsHeartbeat: 50 * time.Millisecond,
			HandshakeHeat: 5, Transactions: 50 * time.Millisecond,
			BatchedMessages: 1000, SingleMessages: 100, TimerDelay: 50 * time.Millisecond, WaitingTimers: 10000, DedupIDs: 10000,
			QueuedMessages: 50, LongBacklog: 2000,
			Clients: 20, Crowd: time.Millisecond, Diskless: true,
			Backlog: 3e6, GrownTopics: 1, LongIdle: 10 * time.Millisecond, RemoteSegments: 100, TieredRounds: 1,
			Periodic: 100 * time.Millisecond, BusyMachine: true, FewClients: true,
			ManyBrokers: 4, RackedSession: 2 * time.Second,
			Large: LargeSizes{
				Light: light.Size{Partitions: 200, Brokers: 4}, Replicated: 10, Groups: 10, ACLs: 10, BackedUp: 70, Deletions: 100, Fewer: 100,
				Limit: 3 * time.Minute, Idle: 100 * time.Millisecond, GroupsIdle: 100 * time.Millisecond,
			},
		},
	}
}

func (s Scale) Bytes(batch int) int64 {
	if batch > 64<<10 {
		return s.LargeBatches
	}
	return s.SmallBatches
}

// Some returns a part of the loads to measure, according to the scale.
func Some[T fmt.Stringer](s Scale, all []T) []T {
	var chosen []T
	for i := 0; i < len(all); i += s.every {
		if s.Only == nil || s.Only.MatchString(all[i].String()) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen
}

func Selected[T fmt.Stringer](s Scale, all []T) []T {
	s.every = 1
	return Some(s, all)
}

// LargeSizes are the sizes to which the aims of that scenario apply.
type LargeSizes struct {
	Light      light.Size
	Replicated int // partitions on three real brokers
	Groups     int
	ACLs       int
	BackedUp   int // znodes
	Deletions  int // that wait for brokers
	Fewer      int // divides the clients, partitions and offsets of the loads beside a producer
	// Varied also measures a tenth of these sizes, five times the partitions on light brokers, and ten times the clients.
	Varied bool

	Limit            time.Duration // for a controller, and for a command
	Idle             time.Duration // of brokers with many partitions; a multiple of the period of the console's history
	GroupsRest       time.Duration // after the creation of groups, until the timers of their members have fired
	GroupsIdle       time.Duration // Go collects garbage at least every two minutes, so a shorter time may miss that cost
	WarmUp           time.Duration // replaces that of the scale
	ZooKeeperOptions []string
}

// fastZooKeeper has the options of a ZooKeeper with millions of znodes.
var fastZooKeeper = []string{"-Xmx4g", "-Xmn512m", "-XX:TieredStopAtLevel=4"}

// AndTenth returns a size, after a tenth of it if the sizes are varied.
func (s LargeSizes) AndTenth(size int) []int {
	if s.Varied {
		return []int{size / 10, size}
	}
	return []int{size}
}
