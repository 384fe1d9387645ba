package diagnose

import (
	"errors"
	"fmt"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// texts returns problems as "level check: what -> do [affected]".
func texts(problems []Problem) []string {
	var all []string
	for _, p := range problems {
		text := fmt.Sprintf("%s %s: %s -> %s", p.Level, p.Check, p.What, p.Do)
		if p.Total > 0 {
			text += fmt.Sprintf(" %v", p.Affected)
		}
		all = append(all, text)
	}
	return all
}

func expect(t *testing.T, got []Problem, want ...string) {
	t.Helper()
	checkLevels(t, got)
	if got := texts(got); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func TestPartitions(t *testing.T) {
	running := []int32{1, 2}
	for _, test := range []struct {
		name       string
		partitions []Partition
		want       []string
	}{
		{name: "all in sync", partitions: []Partition{{Topic: "a", Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{2, 1}, MinISR: 2}}},
		{name: "a broker is down", partitions: []Partition{
			{Topic: "a", ID: 0, Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}, Offline: []int32{3}, MinISR: 1},
			{Topic: "a", ID: 1, Leader: 1, Replicas: []int32{3, 1}, ISR: []int32{1}, Offline: []int32{3}, MinISR: 1},
			{Topic: "b", ID: 0, Leader: -1, Replicas: []int32{3}, ISR: []int32{3}, Offline: []int32{3}, MinISR: 1},
		}, want: []string{
			"failure offline-partitions: 1 partition has no leader, because only broker 3 is in sync and does not run. -> Start broker 3. Only if its disk is lost, use an empty one: the replicas then compare their logs. If that is impossible, run gracchus topic elect --unclean TOPIC. [b-0]",
			"warning under-replicated: Broker 3 does not run, so 2 partitions have one replica less. -> Start broker 3, or move its partitions with gracchus cluster decommission 3 if it is lost. [a-0 a-1]",
		}},
		{name: "an old replica runs, and the last leader does not", partitions: []Partition{
			{Topic: "a", Leader: -1, Replicas: []int32{1, 3, 4}, ISR: []int32{4, 3}, Offline: []int32{3, 4}},
		}, want: []string{
			"failure offline-partitions: 1 partition has no leader, because only brokers 3, 4 are in sync and do not run. -> Start one of the brokers 3, 4. Only if its disk is lost, use an empty one: the replicas then compare their logs. If that is impossible, run gracchus topic elect --unclean TOPIC. [a-0]",
		}},
		{name: "a disk has failed", partitions: []Partition{
			{Topic: "a", ID: 0, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, Offline: []int32{2}},
			{Topic: "a", ID: 1, Leader: -1, Replicas: []int32{2}, ISR: []int32{2}, Offline: []int32{2}},
		}, want: []string{
			"failure offline-partitions: 1 partition has no leader, because a log directory of broker 2 has failed and no other replica is in sync. -> Repair the disk, then restart broker 2." + ifDiskIsLost + " [a-1]",
			"warning under-replicated: A log directory of broker 2 has failed, so 1 partition has one replica less. -> Repair the disk, then restart broker 2. [a-0]",
		}},
		{name: "no election", partitions: []Partition{{Topic: "a", Leader: -1, Replicas: []int32{1, 3}, ISR: []int32{3, 1}, Offline: []int32{3}}}, want: []string{
			"failure offline-partitions: 1 partition has no leader, although a replica could lead. -> Read the log of the controller, which chooses leaders, and make sure that it reaches ZooKeeper. [a-0]",
		}},
		{name: "below the minimum", partitions: []Partition{
			{Topic: "a", Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, MinISR: 2},
			{Topic: "b", Leader: 1, Replicas: []int32{1}, ISR: []int32{1}, MinISR: 2},
		}, want: []string{
			"failure under-min-isr: 1 partition has fewer in-sync replicas than min.insync.replicas, so producers with acks=all get errors. The replicas of broker 2 are missing. -> Bring broker 2 back into sync: the other problems here say why it is not. [a-0]",
			"warning under-replicated: Broker 2 runs, but its replicas of 1 partition are behind their leaders. -> Wait if broker 2 has started lately; otherwise check its log, its disks and its network. [a-0]",
			"warning under-min-isr: 1 partition has fewer replicas than min.insync.replicas. Producers with acks=all get no error, but their records have fewer copies than the setting asks for. -> Lower min.insync.replicas of the topic, or add replicas with gracchus topic alter TOPIC --replication-factor N. [b-0]",
		}},
		{name: "too few replicas, and one of them is missing", partitions: []Partition{
			{Topic: "a", Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, Adding: []int32{2}, MinISR: 3},
		}, want: []string{
			"failure under-min-isr: 1 partition has fewer in-sync replicas than min.insync.replicas, so producers with acks=all get errors. The replicas of broker 2 are missing. -> Bring broker 2 back into sync: the other problems here say why it is not. [a-0]",
			"warning under-min-isr: 1 partition has fewer replicas than min.insync.replicas. Producers with acks=all get no error, but their records have fewer copies than the setting asks for. -> Lower min.insync.replicas of the topic, or add replicas with gracchus topic alter TOPIC --replication-factor N. [a-0]",
		}},
		{name: "a reassignment replicates", partitions: []Partition{{Topic: "a", Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, Adding: []int32{2}}}},
	} {
		t.Run(test.name, func(t *testing.T) { expect(t, Partitions(running, slices.Values(test.partitions)), test.want...) })
	}
}

// A broker that is down must not fill the page with its partitions.
func TestManyPartitions(t *testing.T) {
	partitions := make([]Partition, 12_345)
	for i := range partitions {
		partitions[i] = Partition{Topic: "a", ID: int32(i), Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}}
	}
	got := Partitions([]int32{1}, slices.Values(partitions))
	if len(got) != 1 || got[0].Total != len(partitions) || len(got[0].Affected) != maxAffected || !strings.Contains(got[0].What, "12,345 partitions have") {
		t.Errorf("got %+v", got)
	}
}

func TestBrokers(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	unknown := fmt.Errorf("unable to dial: %w", &net.DNSError{Err: "no such host", Name: "kafka"})
	expect(t, Brokers("example.com:9092", []Broker{
		{ID: 1, Address: "example.com:9092"},
		{ID: 2, Address: "localhost:9093", Err: refused},
		{ID: 3, Address: "example.com:9094", Err: refused},
		{ID: 4, Address: "kafka:9092", Err: unknown},
		{ID: 5, Address: "10.0.0.1:9092", Err: os.ErrDeadlineExceeded},
		{ID: 6, Address: "10.0.0.2:9092", Err: errors.New("EOF")},
	}),
		"failure unreachable-broker: Broker 2 tells clients to connect to localhost:9093, which is the client's own machine. -> Set advertised.listeners of broker 2 to a name that its clients can reach, such as example.com:9093.",
		"failure unreachable-broker: Broker 3 does not respond at example.com:9094, the address that clients get for it: dial: connect: connection refused. -> Start broker 3, or correct the port in its advertised.listeners.",
		"failure unreachable-broker: Broker 4 does not respond at kafka:9092, the address that clients get for it: unable to dial: lookup kafka: no such host. -> Make the name kafka known here, or set advertised.listeners of broker 4 to a name that all clients know.",
		"failure unreachable-broker: Broker 5 does not respond at 10.0.0.1:9092, the address that clients get for it: i/o timeout. -> Open the way to 10.0.0.1:9092 in firewalls and routes. If it is open, look for a limit of connections in the log of broker 5, or restart it if it hangs.",
		"failure unreachable-broker: Broker 6 does not respond at 10.0.0.2:9092, the address that clients get for it: EOF. -> Read the log of broker 6, and compare its listeners with the client's security settings.",
	)
}

func TestDisks(t *testing.T) {
	const gb = 1e9
	expect(t, Disks([]Disk{
		{Broker: 1, Path: "/good", Total: 100 * gb, Free: 50 * gb, Longest: time.Millisecond, SyncTime: 49 * time.Millisecond},
		{Broker: 1, Path: "/unknown", Total: -1, Free: -1},
		{Broker: 1, Path: "/failed", Total: -1, Free: -1, Err: errors.New("input/output error")},
		{Broker: 1, Path: "/hangs", Total: -1, Free: -1, Hangs: true},
		{Broker: 2, Path: "/slow", Total: 100 * gb, Free: 50 * gb, Longest: 2340 * time.Millisecond},
		{Broker: 2, Path: "/syncs", Total: -1, Free: -1, SyncTime: 50 * time.Millisecond},
		{Broker: 2, Path: "/memory", Total: -1, Free: -1, Volatile: true},
		{Broker: 2, Path: "/low", Total: 100 * gb, Free: 5.25 * gb},
		{Broker: 2, Path: "/full", Total: 100 * gb, Free: 12_345},
	}),
		"failure failed-disk: Log directory /failed of broker 1 has failed: input/output error. -> Repair the disk, then restart broker 1.",
		"failure slow-disk: Log directory /hangs of broker 1 hangs: writes are pending, and none completes. -> Check the disk, its controller and, if it is remote, the network to it.",
		"warning slow-disk: Log directory /slow of broker 2 is slow: a write took 2.3s. -> Find out what else uses the disk, or move some partitions to another one.",
		"warning slow-disk: Log directory /syncs of broker 2 is slow: a sync usually takes 50ms, and each acknowledgement waits for one. -> Find out what else uses the disk, or use a faster one. For topics whose newest records may be lost, set gracchus.durable=false.",
		"warning volatile-disk: Log directory /memory of broker 2 is in memory and ignores syncs: a reboot deletes all its records. -> Put the log directory on a disk. If its records may be lost, set gracchus.durable=false for the broker.",
		"warning full-disk: Log directory /low of broker 2 is almost full: 5.25 GB of 100 GB are free. -> Shorten retention.ms of the largest topics, or enlarge the disk. For tiered topics, bring the store back if it is away, and shorten local.retention.ms.",
		"failure full-disk: Log directory /full of broker 2 is full: 12.3 kB of 100 GB are free. -> Delete topics that nobody needs, shorten retention.ms of the largest ones, or enlarge the disk. For tiered topics, bring the store back if it is away, and shorten local.retention.ms.",
	)
}

func TestCertificates(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	valid := func(from, to time.Duration) Certificate {
		return Certificate{Where: "listener SSL of broker 1", Subject: "CN=b1", NotBefore: now.Add(from), NotAfter: now.Add(to)}
	}
	const day = 24 * time.Hour
	expect(t, Certificates(now, []Certificate{valid(-day, 30*day), valid(-day, 36*time.Hour), valid(-2*day, -day), valid(day, 9*day)}),
		"warning certificate: The certificate of listener SSL of broker 1 (CN=b1) expires in 1 day, on 2026-03-03 00:00 UTC. -> Renew the certificate and put it into the key store.",
		"failure certificate: The certificate of listener SSL of broker 1 (CN=b1) expired on 2026-02-28 12:00 UTC, so clients refuse it. -> Renew the certificate and put it into the key store.",
		"failure certificate: The certificate of listener SSL of broker 1 (CN=b1) is not valid before 2026-03-02 12:00 UTC, so clients refuse it. -> Check the clock of this machine.",
	)
}

func TestZooKeepers(t *testing.T) {
	expect(t, ZooKeepers([]ZooKeeper{
		{Broker: 1, Servers: "zk:2181", Latency: time.Millisecond},
		{Broker: 2, Servers: "zk:2181", Lost: 90 * time.Second, Err: errors.New("connection refused")},
		{Broker: 3, Servers: "zk:2181", Latency: time.Second},
	}),
		"failure zookeeper: Broker 2 has no connection to ZooKeeper at zk:2181 for 1m30s: connection refused. -> Start ZooKeeper or the broker that runs it (zookeeper.connect=embedded), or repair the network to it: without it, no other broker can take over partitions, topics cannot change, and new idempotent producers may be unable to start.",
		"warning zookeeper: ZooKeeper at zk:2181 responds to broker 3 only after 1s. -> Give ZooKeeper a disk of its own, and check its load and the network to it.",
	)
}

func TestGroups(t *testing.T) {
	growing := []int64{100, 110, 150, 180, 200, 250, 300, 320, 340}
	expect(t, Groups([]Group{
		{Name: "slow", Members: 2, Lags: growing, Over: 10 * time.Minute},
		{Name: "idle", Members: 0, Lags: growing, Over: 10 * time.Minute},
		{Name: "unknown", Members: -1, Lags: growing, Over: 10 * time.Minute},
		{Name: "new", Members: 1, Lags: []int64{1000}, Over: 10 * time.Minute},
		{Name: "catches up", Members: 1, Lags: []int64{0, 500, 900, 0, 700, 900, 0, 800, 1000}, Over: 10 * time.Minute},
		{Name: "little", Members: 1, Lags: []int64{1, 2, 3}, Over: 10 * time.Minute},
		{Name: "steady", Members: 1, Lags: []int64{10_000, 10_001, 10_002}, Over: 10 * time.Minute},
	}),
		"warning growing-lag: 2 groups are slower than the producers: the lag has grown over the last 10 minutes. -> Look for errors in the consumers' logs, then start more consumers, up to one for each partition. [slow unknown]",
		"warning growing-lag: 1 group has no consumers, and the lag has grown over the last 10 minutes. -> Start the consumers, or delete the group if nobody needs it any more. [idle]",
	)
}

func TestProcess(t *testing.T) {
	expect(t, OpenFiles(50, 100_000))
	expect(t, OpenFiles(-1, 0))
	expect(t, (&Local{Broker: 2, OpenFiles: 900, MaxOpenFiles: 1024}).Problems(time.Now()), "warning open-files: Broker 2 has 900 of at most 1,024 files open. -> Raise the limit of open files (ulimit -n, or LimitNOFILE of the service), then restart the broker.")
	expect(t, OpenFiles(90_000, 100_000), "warning open-files: The broker has 90,000 of at most 100,000 files open. -> Raise the limit of open files (ulimit -n, or LimitNOFILE of the service), then restart the broker.")
	expect(t, OpenFiles(-1, 1024), "warning open-files: A process may open only 1,024 files here; a broker with many partitions and clients needs more. -> Raise the limit of open files (ulimit -n, or LimitNOFILE of the service) to 100,000.")
	expect(t, Clock("broker 2", "ZooKeeper", 2*time.Second))
	expect(t, Clock("broker 2", "ZooKeeper", -time.Minute), "warning clock: The clock of broker 2 is 1m0s behind the clock of ZooKeeper. -> Let both machines keep their time with NTP: retention, tokens and certificates depend on it.")
}
