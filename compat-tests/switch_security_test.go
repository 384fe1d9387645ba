package compat

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

// switching is a cluster that moves from plaintext to SASL_SSL. Half of its brokers are Kafka's.
type switching struct {
	t         *testing.T
	brokers   []*harness.Broker
	plain     []string // addresses of the listeners PLAINTEXT
	secure    []string // addresses of the listeners SASL_SSL
	zookeeper string
	dirs      []string
	own       []string // settings of the listener SASL_SSL
}

// TestSwitchToSASLSSL follows docs/reference/security.md: it restarts one broker after the other in each step.
// One producer writes by plaintext until the clients move, and another one by SASL_SSL from then on.
// SWITCH_BROKERS is the number of brokers, 2 by default.
func TestSwitchToSASLSSL(t *testing.T) {
	t.Parallel()
	const topic = "switched"
	authority := harness.NewCA(t, "authority")
	s := &switching{t: t, zookeeper: harness.ZooKeeper(t)}
	s.own = append(authority.Properties(authority.Issue("broker", time.Hour)), "sasl.enabled.mechanisms=SCRAM-SHA-512",
		`listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin secret";`)
	for range harness.FromEnvironment(t, "SWITCH_BROKERS", 2) {
		s.plain = append(s.plain, fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)))
		s.secure = append(s.secure, fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)))
		s.dirs = append(s.dirs, t.TempDir())
		s.brokers = append(s.brokers, nil)
	}
	for id := range s.brokers {
		s.start(id, s.listeners(id, true, false))
	}
	admin := kadm.NewClient(s.client(kgo.SeedBrokers(s.plain...)))
	minISR := "1"
	if _, err := admin.CreateTopic(within(t, time.Minute), partitions, int16(len(s.brokers)), map[string]*string{"min.insync.replicas": &minISR}, topic); err != nil {
		t.Fatal(err)
	}
	writesPlain := s.startLoad(1, topic, kgo.SeedBrokers(s.plain...))

	s.addUser("admin", "admin secret")
	s.addUser("app", "app secret")
	s.step("a second listener", admin, topic, func(id int) []string { return append(s.listeners(id, true, true), s.own...) })
	between := []string{"security.inter.broker.protocol=SASL_SSL", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512"}
	s.step("brokers use it", admin, topic, func(id int) []string {
		return append(append(s.listeners(id, true, true), s.own...), between...)
	})
	app := []kgo.Opt{kgo.SeedBrokers(s.secure...), kgo.DialTLSConfig(authority.Client("")), kgo.SASL(scram.Auth{User: "app", Pass: "app secret"}.AsSha512Mechanism())}
	writesSecure := s.startLoad(2, topic, app...)
	first := writesPlain()
	admin = kadm.NewClient(s.client(app...))
	s.step("no listener for plaintext", admin, topic, func(id int) []string {
		return append(append(s.listeners(id, false, true), s.own...), between...)
	})
	second := writesSecure()

	producers := []*load.Producer{first, second}
	if load.Acknowledged([]*load.Producer{first}) == 0 || load.Acknowledged([]*load.Producer{second}) == 0 {
		t.Errorf("a producer wrote nothing: %d records in all", load.Acknowledged(producers))
	}
	ends, err := admin.ListEndOffsets(within(t, time.Minute), topic)
	if err != nil {
		t.Fatal(err)
	}
	load.Check(t, producers, s.readAll(topic, ends, app...))
	for i, b := range s.brokers {
		if said := b.Output(); strings.Contains(said, "admin secret") || strings.Contains(said, "app secret") {
			t.Errorf("broker %d logs a password", i+1)
		}
	}
}

// listeners returns the settings of a broker that differ between the steps.
func (s *switching) listeners(id int, plain, secure bool) []string {
	var all []string
	if plain {
		all = append(all, "PLAINTEXT://"+s.plain[id])
	}
	if secure {
		all = append(all, "SASL_SSL://"+s.secure[id])
	}
	return []string{"listeners=" + strings.Join(all, ",")}
}

// start starts a broker. Those with an even index are ours.
func (s *switching) start(id int, settings []string) {
	s.t.Helper()
	o := harness.Options{ZooKeeper: s.zookeeper, Dirs: []string{s.dirs[id]}, Properties: append([]string{
		fmt.Sprintf("broker.id=%d", id+1), "controlled.shutdown.retry.backoff.ms=500", "gracchus.shutdown.linger.ms=0"}, settings...)}
	if id%2 == 0 {
		s.brokers[id] = harness.StartGracchus(s.t, o)
	} else {
		s.brokers[id] = harness.StartKafka(s.t, o)
	}
}

// step restarts all brokers with new settings, one after the other.
func (s *switching) step(what string, admin *kadm.Client, topic string, settings func(id int) []string) {
	s.t.Helper()
	for id := range s.brokers {
		s.brokers[id].StopCleanly(s.t)
		s.start(id, settings(id))
		poller.Until(s.t, fmt.Sprintf("%s: all replicas are in sync after the restart of broker %d", what, id+1), func() bool {
			topics, err := admin.ListTopics(within(s.t, 20*time.Second), topic)
			if err != nil || len(topics[topic].Partitions) != partitions {
				return false
			}
			for _, p := range topics[topic].Partitions {
				if len(p.ISR) != len(s.brokers) {
					return false
				}
			}
			return true
		})
	}
	s.t.Logf("done: %s", what)
}

func (s *switching) addUser(name, password string) {
	s.t.Helper()
	cmd := exec.Command(harness.Binary(s.t), "user", "add", name, "--override", "zookeeper.connect="+s.zookeeper, "--password-file", "-")
	cmd.Stdin = strings.NewReader(password + "\n")
	harness.Run(s.t, time.Minute, cmd)
}

// client returns a client that also tries again if a broker stops before its first answer. For
// Kafka's brokers it needs the option AlwaysRetryEOF.
func (s *switching) client(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF())...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// startLoad starts a producer. The returned function ends it.
func (s *switching) startLoad(number int, topic string, opts ...kgo.Opt) (end func() *load.Producer) {
	p := load.New(s.client(opts...), number, topic, partitions)
	p.Pause = 2 * time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	s.t.Cleanup(cancel)
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	return func() *load.Producer {
		cancel()
		running.Wait()
		return p
	}
}

// readAll returns all records of a topic, by partition.
func (s *switching) readAll(topic string, ends kadm.ListedOffsets, opts ...kgo.Opt) [][]*kgo.Record {
	s.t.Helper()
	all, left := make([][]*kgo.Record, partitions), int64(0)
	from := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		end, _ := ends.Lookup(topic, p)
		left += end.Offset
		from[p] = kgo.NewOffset().At(0)
	}
	c := s.client(append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))...)
	for ctx := within(s.t, time.Minute); left > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("%d records are missing: %v", left, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			all[r.Partition] = append(all[r.Partition], r)
			left--
		})
	}
	return all
}
