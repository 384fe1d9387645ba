package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (c *cluster) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// createRelay creates the relay topic "in" and its topics. Its route takes the key k.
func (c *cluster) createRelay(partitions int32) {
	c.t.Helper()
	for _, name := range []string{"out", "checks", "failed"} {
		c.must(c.admin.CreateTopic(c.t.Context(), 1, 1, nil, name))
	}
	settings := map[string]*string{}
	for name, value := range map[string]string{
		"enable": "true", "failed.topic": "failed", "check.topic": "checks", "check.backoff.ms": "100,100,3600000", "route.out": "k | <b>x",
	} {
		settings["gracchus.relay."+name] = &value
	}
	c.must(c.admin.CreateTopic(c.t.Context(), partitions, 1, settings, "in"))
}

// produceRelayed writes a record to the relay topic. Headers are NAME=VALUE.
func (c *cluster) produceRelayed(key, value string, headers ...string) {
	c.t.Helper()
	r := &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte(value)}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	c.must(nil, c.client.ProduceSync(c.t.Context(), r).FirstErr())
}

// settle lets the clock of a synctest bubble run until brokers are idle and the console's caches are empty.
func settle() { time.Sleep(6 * time.Second) }

func TestRelayPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.wants("/relays", "There are no relay topics")
		c.createRelay(1)
		c.produceRelayed("k", "timer", "relay.at.ms="+fmt.Sprint(time.Date(2000, 6, 1, 0, 0, 0, 0, time.UTC).UnixMilli()))
		c.produceRelayed("k", "half", "relay.action=half", "relay.id=a")
		c.produceRelayed("<i>", "<script>lost", strings.Fields(strings.Repeat("a=b ", 12))...)
		c.produceRelayed("k", "passed")
		settle()

		c.wants("/relays", "in Warning 1 1 1 0 0 s 1")
		c.wants("/relay?name=in", "Undecided 1 Waiting 1 Ready 0 Overdue 0 s Failed 1", "out k | &lt;b&gt;x", "checks Checks of half messages",
			"Undecided 2000-01-01 01:00", "0 0 Waiting 2000-06-01 00:00:00.000 0", "1 unrouted", "unrouted in:0:", "&lt;i&gt; &lt;script&gt;lost",
			"0 Broker 1 Running 1 1 0 0 s 1", "Nobody answers the checks of 1 half message")
		c.wants("/problems", "Nobody answers the checks of 1 half message")
		c.wants("/topic?name=in", "Routes and pending records")
		for _, path := range []string{"/relay?name=out", "/relay?name=other", "/relay?name=%3Cb%3E", "/relay"} {
			if page := c.get(path, http.StatusNotFound); !strings.Contains(page, "There is no such relay topic") {
				t.Errorf("%s: %s", path, text(page))
			}
		}

		// The log has control batches of the relay between and after the four records.
		for _, path := range []string{"/messages?topic=in", "/messages?topic=in&offset=0"} {
			page := c.get(path, http.StatusOK)
			if n := strings.Count(page, `href="/message?`); n != 4 || strings.Contains(page, "removed") || strings.Contains(page, "cannot be read") {
				t.Errorf("%s shows %d messages: %s", path, n, text(page))
			}
		}

		c.must(c.admin.DeleteTopic(t.Context(), "failed"))
		settle()
		c.wants("/relay?name=in", "failed Missing", "The failed topic cannot be read", "gracchus topic create failed")
	})
}

func TestRelayPageCountsDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.createRelay(1)
		c.must(c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "gracchus.relay.dedup.window.ms", Value: new("600000")}}, "in"))
		settle()
		for range 3 {
			c.produceRelayed("k", "again", "relay.dedup.id=a")
		}
		settle()
		c.wants("/relay?name=in", "Duplicates 2 Window for duplicates 600,000 ms Ids in the window 1")
	})
}

func TestRelayPageWithASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		const second = "second.example:9092"
		c.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "broker.example:2181",
		})
		settle()
		c.createRelay(2)
		settle()
		c.silent.Store(new(second))
		c.wants("/relays", "1 of 2 partitions not counted")
		c.wants("/relay?name=in", "The numbers leave out 1 of 2 partitions", "2 No report Broker 2 gives no report", "1 Running")
	})
}

func TestRelayPageObeysACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
		c.createRelay(1)
		c.produceRelayed("other", "a secret")
		settle()
		c.wants("/relay?name=in", "a secret")
		allowOnly := func(topic string, operation kadm.ACLOperation) {
			c.must(c.admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("*").Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation)))
			settle()
		}
		allowOnly("failed", kadm.OpDescribe)
		if page := text(c.get("/relay?name=in", http.StatusOK)); strings.Contains(page, "a secret") || !strings.Contains(page, "the ACLs do not allow") {
			t.Errorf("without READ on the failed topic: %s", page)
		}
		allowOnly("in", kadm.OpRead)
		c.get("/relay?name=in", http.StatusForbidden)
		c.wants("/relays", "this list may be incomplete", "There are no relay topics")
	})
}
