package integration

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// nothingWrong returns what the page of problems says about a healthy broker in this process.
func nothingWrong() string {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil && len(diagnose.OpenFiles(-1, int64(min(limit.Cur, 1<<40)))) > 0 {
		return "Broker 1 may open only"
	}
	return "Nothing is wrong"
}

var hosts = []string{"broker.example", "second.example", "third.example"}

// startThree starts three brokers with histories and ACLs. ANONYMOUS may do everything, and alice nothing.
// The certificate of broker 3 expires soon.
func startThree(t *testing.T) *cluster {
	properties := func(i int) []string {
		return []string{
			fmt.Sprint("broker.id=", i+1), fmt.Sprintf("listeners=PLAINTEXT://%[1]s:9092,SASL_PLAINTEXT://%[1]s:9093", hosts[i]), fmt.Sprintf("metrics.listener=127.0.0.1:%d", 9644+i),
			"sasl.enabled.mechanisms=PLAIN", `listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
			"offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1", "share.coordinator.state.topic.num.partitions=1",
		}
	}
	c := startCluster(t, properties(0)...)
	for i := 1; i < len(hosts); i++ {
		all := map[string]string{"log.dirs": "/a", "zookeeper.connect": "broker.example:2181"}
		for _, p := range properties(i) {
			name, value, _ := strings.Cut(p, "=")
			all[name] = value
		}
		if i == 2 {
			keys := tlsconftest.NewCA(t, "ca").Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(60 * time.Hour) })
			all["listeners"] += ",SSL://" + hosts[i] + ":9094"
			all["ssl.keystore.type"], all["ssl.keystore.key"], all["ssl.keystore.certificate.chain"] = "PEM", string(keys.Key), string(keys.Certificates)
		}
		time.Sleep(3 * time.Second) // so the brokers take their samples at different moments
		c.startBroker(t, all)
	}
	synctest.Wait()
	return c
}

// as returns the options of a client of a user, or of ANONYMOUS, that begins at a broker.
func as(user string, broker int) []kgo.Opt {
	if user == "" {
		return []kgo.Opt{kgo.SeedBrokers(hosts[broker-1] + ":9092")}
	}
	return []kgo.Opt{kgo.SeedBrokers(hosts[broker-1] + ":9093"), kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism())}
}

// consoleOf returns the cluster with a new console of a broker, at which a user looks.
func (c *cluster) consoleOf(user string, broker int) *cluster {
	other := *c
	other.console = console.New(console.Config{Open: true, BrokerID: int32(broker), Connect: func(ctx context.Context, _, _ string, options ...kgo.Opt) (*kgo.Client, error) {
		return c.connect(ctx, "", "", append(as(user, broker), options...)...)
	}})
	c.t.Cleanup(other.console.Close)
	return &other
}

// content returns what a page shows between the menu and the foot.
func (c *cluster) content(path string) string {
	c.t.Helper()
	_, page, _ := strings.Cut(c.get(path, http.StatusOK), "<h1>")
	page, _, _ = strings.Cut(page, "</main>")
	return page
}

func (c *cluster) lacks(path string, parts ...string) {
	c.t.Helper()
	seen := text(c.content(path))
	for _, part := range parts {
		if strings.Contains(seen, part) {
			c.t.Errorf("%s shows %q: %s", path, part, seen)
		}
	}
}

// fallBehind lets the groups lag-a, lag-b and lag-c, each with another coordinator, and the queue mailers fall
// behind the topic orders for some minutes. It gets 3 records per second, and each broker leads a partition. The
// group lag-secret reads the topic secret, too.
func (c *cluster) fallBehind() {
	ctx := c.t.Context()
	c.createTopic("orders", 3, nil)
	c.createTopic("secret", 1, nil)
	synctest.Wait() // all brokers know the topics
	poll.Every(time.Second).UntilNil(c.t, "the groups have a coordinator", func() error {
		return c.admin.FindGroupCoordinators(ctx, "lag-a")["lag-a"].Err // this creates their topic
	})
	synctest.Wait()
	orders := map[int32]kadm.Offset{0: {Topic: "orders"}, 1: {Topic: "orders", Partition: 1}, 2: {Topic: "orders", Partition: 2}}
	coordinators := map[int32]bool{}
	for _, group := range []string{"lag-a", "lag-b", "lag-c"} {
		c.must(nil, c.admin.CommitAllOffsets(ctx, group, kadm.Offsets{"orders": orders}))
		coordinators[c.admin.FindGroupCoordinators(ctx, group)[group].NodeID] = true
	}
	if len(coordinators) != 3 {
		c.t.Fatalf("the groups have the coordinators %v", coordinators)
	}
	c.must(nil, c.admin.CommitAllOffsets(ctx, "lag-secret", kadm.Offsets{"orders": orders, "secret": {0: {Topic: "secret"}}}))
	producer, err := c.connect(ctx, "", "", kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.must(producer, err)
	defer producer.Close()
	c.joinQueue("mailers", "orders", producer)
	time.Sleep(123 * time.Millisecond) // no broker takes a sample at the moments of the records
	next := time.Now()
	for range 25 {
		time.Sleep(time.Until(next))
		next = next.Add(10 * time.Second)
		records := []*kgo.Record{{Topic: "secret"}}
		for i := range int32(30) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: i % 3, Value: make([]byte, 1024)})
		}
		c.must(nil, producer.ProduceSync(ctx, records...).FirstErr())
	}
}

// joinQueue creates a queue by a worker that takes one record and leaves.
func (c *cluster) joinQueue(name, topic string, producer *kgo.Client) {
	ctx := c.t.Context()
	settings := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}
	c.must((&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{settings}}).RequestWith(ctx, c.client))
	synctest.Wait() // all brokers know the setting
	c.must(nil, producer.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	worker, err := c.connect(ctx, "", "", kgo.ShareGroup(name), kgo.ConsumeTopics(topic))
	c.must(worker, err)
	defer worker.Close()
	c.must(nil, worker.PollFetches(ctx).Err())
	time.Sleep(5 * time.Second) // it reaches the other leaders
}

func TestConsolesShowTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startThree(t)
		c.fallBehind()
		consoles := []*cluster{c.consoleOf("", 1), c.consoleOf("", 2), c.consoleOf("", 3)}
		for path, parts := range map[string][]string{
			"/problems":                 {"4 groups have no consumers, and the lag has grown over the last 4 minutes", "lag-a", "lag-b", "lag-c", "lag-secret", "listener SSL of broker 3"},
			"/group?id=lag-a":           {"Lag over time", "As a table"},
			"/group?id=lag-b":           {"Lag over time", "As a table"},
			"/group?id=lag-c&span=2h":   {"Lag over time", "As a table"},
			"/queue?id=mailers":         {"Queued records", "older than the TTL", "As a table"},
			"/topic?name=orders":        {"In 3.0 KiB/s", "lag-a No members 0 751", "lag-secret No members 0 751", "mailers Queue No workers 0 75"},
			"/topic?name=secret":        {"Members Lag lag-secret No members 0 25 Partitions"},
			"/activity":                 {"All brokers Broker 1 Broker 2 Broker 3", "clients send. In 3.1 ", "orders 3.0 KiB/s", "slowest broker"},
			"/activity?broker=2&span=x": {"Activity of broker 2", "orders 1.0 KiB/s"},
		} {
			for _, one := range consoles {
				one.wants(path, parts...)
			}
			var pages []string
			for range 10 {
				begun := time.Now()
				pages = []string{consoles[0].content(path), consoles[1].content(path), consoles[2].content(path)}
				if time.Since(begun) == 0 { // otherwise a new sample may have changed the plots
					break
				}
			}
			if pages[1] != pages[0] || pages[2] != pages[0] {
				t.Errorf("%s differs:\n%s\n%s\n%s", path, text(pages[0]), text(pages[1]), text(pages[2]))
			}
		}
		c.lacks("/problems", "Not checked")
		c.get("/activity?broker=7", http.StatusNotFound)

		// The others are still shown if a broker does not respond.
		c.silent.Store(new(hosts[2] + ":9092"))
		second := c.consoleOf("", 2)
		second.wants("/problems", "Broker 3 does not respond", "growing lag on broker 3. There was no response at the advertised address.", "groups have no consumers")
		second.wants("/topic?name=orders", "The history of broker 3 is missing: there was no response in time.", "Traffic", "Some groups are missing")
		second.wants("/activity", "The history of broker 3 is missing", "Throughput")
	})
}

func TestReportsHaveTheRightsOfTheirUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startThree(t), t.Context()
		c.fallBehind()
		allow := func(what *kadm.ACLBuilder, op kadm.ACLOperation) {
			c.must(c.admin.CreateACLs(ctx, what.ResourcePatternType(kadm.ACLPatternLiteral).Operations(op).Allow("User:alice")))
			synctest.Wait()
		}
		allow(kadm.NewACLs().Topics("orders").Groups("lag-a", "lag-secret", "mailers"), kadm.OpDescribe)
		for broker := 1; broker <= 3; broker++ {
			hers := c.consoleOf("alice", broker)
			hers.wants("/problems", "1 group has no consumers", "1 affected lag-a", "open files of brokers 1, 2, 3. This user has no DESCRIBE right on the cluster.", "the lag of some groups on broker")
			hers.lacks("/problems", "lag-b", "lag-c", "lag-secret", "listener SSL")
			hers.wants("/group?id=lag-a", "Lag over time")
			hers.wants("/group?id=lag-secret", "The history is hidden: this needs the DESCRIBE right on all topics of the group.")
			hers.wants("/topic?name=orders", "In 3.0 KiB/s", "lag-a No members")
			hers.lacks("/topic?name=orders", "lag-b", "lag-c")
			hers.wants("/activity", "The activity of whole brokers is hidden", "orders 3.0 KiB/s")
			hers.lacks("/activity", "secret", "Throughput")
			hers.get("/clients", http.StatusForbidden)
		}

		// The brokers decide, and not the console.
		client, err := c.connect(ctx, "", "", as("alice", 1)...)
		c.must(client, err)
		defer client.Close()
		ask := func(kind report.Kind, name string, want error) (series, hidden int) {
			t.Helper()
			for _, r := range admin.Reports[report.History](ctx, client, []int32{1, 2, 3}, report.Query{Kind: kind, Name: name}) {
				if r.Err != want {
					t.Errorf("%s %s of broker %d: got %v, want %v", kind, name, r.Broker, r.Err, want)
				}
				if r.Report.Series != nil {
					series++
				}
				if r.Report.Hidden {
					hidden++
				}
			}
			return series, hidden
		}
		ask(report.Topic, "secret", kerr.TopicAuthorizationFailed)
		ask(report.Group, "lag-b", kerr.GroupAuthorizationFailed)
		ask(report.Queue, "mailers", kerr.GroupAuthorizationFailed)
		if series, hidden := ask(report.Activity, "", nil); series != 0 || hidden != 3 {
			t.Errorf("%d brokers report their activity, and %d hide it", series, hidden)
		}
		allow(kadm.NewACLs().Groups("mailers"), kadm.OpDescribeConfigs)
		if series, _ := ask(report.Queue, "mailers", nil); series != 1 {
			t.Errorf("%d brokers report the queue", series)
		}
		c.must(c.admin.CreateACLs(ctx, kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe).Deny("User:alice")))
		synctest.Wait()
		if series, hidden := ask(report.Queue, "mailers", nil); series != 0 || hidden != 1 {
			t.Errorf("without the right on its topic, %d brokers report the queue, and %d hide it", series, hidden)
		}

		// A report opens no other setting.
		name := report.Query{Kind: report.Problems}.ConfigName()
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{name, "log.dirs"}}}
		resp, err := req.RequestWith(ctx, client.Broker(1))
		if err != nil || resp.Resources[0].ErrorCode != kerr.ClusterAuthorizationFailed.Code || len(resp.Resources[0].Configs) > 0 {
			t.Errorf("got %+v, %v", resp, err)
		}

		allow(kadm.NewACLs().Clusters(), kadm.OpDescribe)
		hers := c.consoleOf("alice", 3)
		hers.wants("/activity", "Throughput")
		hers.wants("/problems", "listener SSL of broker 3")
		hers.lacks("/problems", "no DESCRIBE right on the cluster", "lag-b")
	})
}

// A group reads a topic even if it never commits.
func TestTopicNamesItsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startCluster(t), t.Context()
		c.createTopic("orders", 1, nil)
		c.createTopic("unread", 1, nil)
		c.produce(nil, &kgo.Record{Topic: "orders"})
		for group, options := range map[string][]kgo.Opt{"<classic>": nil, "modern": {kgo.ServerSideBalancer()}} {
			member, err := c.connect(ctx, "", "", append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())...)
			c.must(member, err)
			defer member.Close()
			c.must(nil, member.PollFetches(ctx).Err())
		}
		for i := range 100 {
			c.must(nil, c.admin.CommitAllOffsets(ctx, fmt.Sprint("many-", i), kadm.Offsets{"unread": {0: {Topic: "unread"}}}))
		}
		c.must(nil, c.admin.CommitAllOffsets(ctx, "slow", kadm.Offsets{"unread": {0: {Topic: "unread"}}, "orders": {0: {Topic: "orders"}}}))
		c.wants("/topic?name=orders", "Members Lag slow No members 0 1 &lt;classic&gt; Stable 1 – modern Stable 1 – Partitions")
		c.wants("/topic?name=unread", "many-99 No members 0 0 Groups with less lag are left out: 1.")
		c.wants("/topic?name=__consumer_offsets", "No group that this user may see reads this topic.")
	})
}
