package integration

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

const address = "broker.example:9092"

// network connects brokers in memory and their clients.
type network struct {
	mu        sync.Mutex
	listeners map[string]*inproc.Listener
	silent    atomic.Pointer[string] // an address that takes connections but never responds
	options   []kgo.Opt
	dialed    map[string][]net.Conn
}

func (n *network) listen(_ context.Context, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address] = inproc.Listen(address)
	return n.listeners[address], nil
}

func (n *network) dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("nobody listens on %s", address)
	}
	conn, err := l.Dial(ctx)
	if err == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.dialed == nil {
			n.dialed = map[string][]net.Conn{}
		}
		n.dialed[address] = append(n.dialed[address], conn)
	}
	return conn, err
}

// cut closes the connections to an address, and refuses new ones until repair is called.
func (n *network) cut(address string) (repair func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	delete(n.listeners, address)
	for _, conn := range n.dialed[address] {
		conn.Close()
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.listeners[address] = l
	}
}

// pagesClientID marks the clients of sessions in a console with actions.
const pagesClientID = "gracchus-console@pages"

// authorCheck reads a broker's log. It fails the test if the console makes a change without naming the browser.
type authorCheck struct{ t testing.TB }

func (c authorCheck) Write(line []byte) (int, error) {
	if text := string(line); strings.Contains(text, " msg=change ") && strings.Contains(text, " client="+pagesClientID+" ") {
		c.t.Errorf("the audit log lacks the browser's address: %s", text)
	}
	return len(line), nil
}

// startBroker runs a broker until the end of the test.
func (n *network) startBroker(t testing.TB, properties map[string]string) {
	t.Helper()
	settings, _, err := config.Parse(properties)
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.New(settings, broker.Env{
		FS: vfstest.NewMem(), Listen: n.listen, Dial: n.dial,
		FileID:             func(path string) (string, error) { return path, nil },
		Hostname:           func(context.Context) string { return "machine" },
		OpenZooKeeperStore: func(string) (zkserver.Store, error) { return zkserver.NewMemStore(), nil },
		Logger:             slog.New(slog.NewTextHandler(authorCheck{t}, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// connect returns a client. It is the Connect of a console.
func (n *network) connect(_ context.Context, _, _ string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(append(console.ClientOptions(), kgo.SeedBrokers(address),
		kgo.Dialer(console.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			if silent := n.silent.Load(); silent != nil && address == *silent {
				near, far := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, far) }() // ends when near is closed
				return near, nil
			}
			return n.dial(ctx, address)
		}))), append(n.options, options...)...)...)
}

// cluster is a broker in memory with a console.
type cluster struct {
	*network
	t       testing.TB
	console *console.Console
	client  *kgo.Client
	admin   *kadm.Client
}

// startCluster starts the broker with further properties, as name=value.
func startCluster(t testing.TB, properties ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, network: &network{listeners: map[string]*inproc.Listener{}}}
	all := map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://" + address, "log.dirs": "/a,/b", "metrics.listener": "off",
		"zookeeper.connect": "embedded", "gracchus.zookeeper.listen": "broker.example:2181",
		"auto.create.topics.enable": "true", "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1",
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		all[name] = value
	}
	c.startBroker(t, all)
	var err error
	if c.client, err = c.connect(t.Context(), "", ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.client.Close)
	c.admin = kadm.NewClient(c.client)
	c.console = console.New(console.Config{Open: true, Connect: c.connect, BrokerID: 1, Version: "v1.2.3"})
	t.Cleanup(c.console.Close)
	return c
}

// get returns a page. The test fails if the page has another status.
func (c *cluster) get(path string, status int) string {
	c.t.Helper()
	w := httptest.NewRecorder()
	c.console.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost:9644"+path, nil))
	if w.Code != status {
		c.t.Errorf("%s: status %d, want %d: %s", path, w.Code, status, w.Body)
	}
	return w.Body.String()
}

// text returns what a reader sees of a page, without tags and with single spaces.
func text(page string) string {
	var b strings.Builder
	tag := false
	for _, r := range page {
		switch {
		case r == '<':
			tag = true
			b.WriteByte(' ')
		case r == '>':
			tag = false
		case !tag:
			b.WriteRune(r)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

func (c *cluster) wants(path string, parts ...string) {
	c.t.Helper()
	seen := text(c.get(path, http.StatusOK))
	for _, part := range parts {
		if !strings.Contains(seen, part) {
			c.t.Errorf("%s does not show %q, but: %s", path, part, seen)
		}
	}
}

func TestPages(t *testing.T) {
	c := startCluster(t)
	ctx := t.Context()
	if _, err := c.admin.CreateTopics(ctx, 3, 1, map[string]*string{"retention.ms": kadm.StringPtr("3600000")}, "orders"); err != nil {
		t.Fatal(err)
	}
	producer, err := c.connect(ctx, "", "", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for i := range 1200 {
		producer.Produce(ctx, &kgo.Record{Topic: "orders", Partition: int32(i % 3), Value: []byte("v")}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("record %d: %v", i, err)
			}
		})
	}
	if err := producer.Flush(ctx); err != nil {
		t.Fatal(err)
	}

	// A group with a name that is anything but text for a browser, and a member of the same kind.
	const name = "../<script>alert(1)</script>\u202e&?"
	member, err := c.connect(ctx, "", "", kgo.ConsumerGroup(name), kgo.ConsumeTopics("orders"), kgo.ClientID("<i>client"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if member.PollFetches(ctx); ctx.Err() != nil {
		t.Fatal(ctx.Err())
	}
	var offsets kadm.Offsets
	for p, at := range []int64{5, 0, 2} {
		offsets.AddOffset("orders", int32(p), at, -1)
	}
	if err := c.admin.CommitAllOffsets(ctx, "idle", offsets); err != nil {
		t.Fatal(err)
	}

	c.wants("/", "Brokers 1", "Topics 2", "Partitions 4", "Under-replicated 0", "1 "+address+" In sync Controller – Gracchus "+release.Version(), "/a", "/b", "version v1.2.3")
	c.wants("/topics", "2 topics", "orders In sync 3 1 1,200", "__consumer_offsets Internal")
	c.wants("/topics?q=ORD", "1 of 2 topics")
	c.wants("/topics?q=%3Cscript%3E", "No topic has “ &lt;script&gt; ” in its name.")
	c.wants("/topic?name=orders", "Partitions 3", "Records 1,200", "retention.ms 3600000 1 h This topic", "properties with their default")
	c.wants("/configuration", "offsets.topic.num.partitions 1 File of the broker", "Defaults")
	c.wants("/configuration?q=offsets.topic.num", "offsets.topic.num.partitions")
	c.wants("/groups", "2 groups", `../&lt;script&gt;alert(1)&lt;/script&gt;\u202e&amp;? Stable classic consumer 1 –`, "idle No members classic – 0 1,193")
	c.wants("/group?id=idle", "Lag 1,193", "orders 0 5 400 395 Nobody", "No consumer is in this group now.")
	c.wants("/group?id="+url.QueryEscape(name), "Stable", "&lt;i&gt;client", "Members 1")

	if page := c.get("/groups", http.StatusOK); strings.Contains(page, "<script") || !strings.Contains(page, "/group?id="+url.QueryEscape(name)) {
		t.Error("the name of the group is not text, or its link is wrong:", page)
	}
	if page := c.get("/topics?refresh=5", http.StatusOK); !strings.Contains(text(page), "Loads again every 5 s") {
		t.Error("the page does not say that it loads itself again")
	}
}

// Wrong addresses get a page that says what is wrong. Looking for a topic does not create it.
func TestNothingThere(t *testing.T) {
	c := startCluster(t)
	for path, want := range map[string]string{
		"/topic":                                   "There is no such topic",
		"/topic?name=missing":                      "The topic “missing” does not exist",
		"/topic?name=%3Cscript%3E%00":              "The topic “&lt;script&gt;",
		"/topic?name=" + strings.Repeat("x", 3000): "There is no such topic",
		"/group":                  "group",
		"/group?id=missing":       "the group “missing”",
		"/configuration?broker=7": "No broker with the id 7 is alive. The live brokers are: 1.",
		"/nowhere":                "There is no such page",
		"/../../etc/passwd":       "",
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", "/", nil)
		var err error
		if r.URL, err = url.Parse("http://localhost:9644" + path); err != nil {
			t.Fatal(err)
		}
		c.console.ServeHTTP(w, r)
		if want != "" && (w.Code != http.StatusNotFound || !strings.Contains(strings.ToLower(text(w.Body.String())), strings.ToLower(want))) || w.Code < 300 {
			t.Errorf("%.40s: %d %s, want %s", path, w.Code, text(w.Body.String()), want)
		}
	}
	topics, err := c.admin.ListTopics(t.Context())
	if err != nil || len(topics) != 0 {
		t.Errorf("there are topics now: %v, %v", topics.Names(), err)
	}
}

// If a broker does not respond, the pages say so and show the rest.
func TestSilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		const second = "second.example:9092"
		c.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "broker.example:2181",
		})
		synctest.Wait() // the controller has heard of the broker, and gives it partitions
		if _, err := c.admin.CreateTopic(t.Context(), 4, 1, nil, "orders"); err != nil {
			t.Fatal(err)
		}
		c.silent.Store(new(second))
		missing := "from broker 2, there was no response in time."
		c.wants("/", "Brokers 2", "The sizes of logs on broker 2 are missing: there was no response in time.", "2 "+second+" Not reachable", "1 "+address+" In sync")
		c.wants("/topics", "The sizes of logs on broker 2 are missing", "The offsets of some partitions are missing: "+missing, "orders 2 on a broker that is not reachable 4 1 0")
		c.wants("/topic?name=orders", "The sizes of some logs are missing: "+missing, "Broker 2 Broker 2 not reachable – – – – –", "Broker 1 Broker 1 – 0 0 0 0 B", "properties with their default")
		c.wants("/configuration?topic=orders", "retention.ms")
		c.wants("/configuration?broker=2", "The configuration is missing: there was no response in time.")
		c.wants("/configuration", "offsets.topic.num.partitions")
	})
}

// Kafka before 3.0 responds about one group only. The test's client uses its requests.
func TestLagWithOldKafka(t *testing.T) {
	c := startCluster(t)
	if _, err := c.admin.CreateTopics(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for p := range int32(2) {
		producer, err := c.connect(t.Context(), "", "", kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()
		for range 10 {
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: p, Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	for group, at := range map[string]int64{"slow": 3, "fast": 9} {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, at, -1)
		offsets.AddOffset("orders", 1, at, -1)
		if err := c.admin.CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	c.options = []kgo.Opt{kgo.MaxVersions(kversion.V2_8_0())}
	c.wants("/groups", "slow No members classic – 0 14", "fast No members classic – 0 2")
}
