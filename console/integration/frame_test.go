package integration

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func TestStartPageShowsProblemsAndTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "metrics.listener=127.0.0.1:9644"))
		o.createQueue()
		o.produce(nil, &kgo.Record{Topic: "jobs"})
		time.Sleep(time.Minute) // the clock of the test
		o.open("/").says(200, "Warning", "1 queue has no workers", "and what to do", "Throughput").omits("Nothing is wrong")
		count := regexp.MustCompile(`Problems \d+ `)
		for _, path := range []string{"/", "/topics", "/topic?name=missing", "/actions/delete-topic?topic=jobs"} {
			if page := text(o.open(path).body); !count.MatchString(page) {
				t.Errorf("the menu of %s has no count: %s", path, page)
			}
		}
	})
}

func TestUncheckedClusterDoesNotLookHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		const second = "second.example:9092"
		o.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "broker.example:2181",
		})
		synctest.Wait()
		o.silent.Store(new(second)) // the checks wait for it
		begun := time.Now()
		o.open("/users").says(200, "Problems ?")
		if waited := time.Since(begun); waited > 3*time.Second {
			t.Errorf("the page has waited for %v", waited)
		}
		o.open("/").omits("Nothing is wrong")
	})
}

func TestEveryPageNamesTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := ""
		o := withActions(startCluster(t), func(cfg *console.Config) {
			cfg.ClusterName, cfg.Address = func() string { return name }, func() string { return "inner.example:9092" }
		})
		o.createTopic("orders", 1, nil)
		o.open("/topics").says(200, "inner.example:9092 · Topics", "Cluster inner.example:9092")
		o.open("/login").says(200).omits("inner.example")
		name = "<b>production"
		for _, path := range []string{"/", "/login", "/topic?name=missing", "/missing"} {
			page := o.open(path)
			page.says(page.status, "<b>production · ", "Cluster <b>production")
		}
		o.open("/actions/delete-topic?topic=orders").says(200, "In the cluster <b>production")
		o.open("/actions/write?topic=orders").says(200, "In the cluster <b>production")
	})
}

func TestClusterNameChangesWhileTheBrokerRuns(t *testing.T) {
	s := startSite(t, "false")
	if _, page := s.get("/topics"); !strings.Contains(text(page), "Cluster "+s.sasl) {
		t.Errorf("the page lacks the address: %s", text(page))
	}
	if _, err := s.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "gracchus.cluster.name", Value: new("production")}}); err != nil {
		t.Fatal(err)
	}
	poll.Every(20*time.Millisecond).UntilNil(t, "the page has the name", func() error {
		_, page := s.get("/login")
		if !strings.Contains(text(page), "Cluster production") {
			return fmt.Errorf("it says %s", text(page))
		}
		return nil
	})
}

var actionLinks = regexp.MustCompile(`href="/actions/([a-z-]+)`)

// offers fails the test unless the page leads to exactly these actions.
func (s shown) offers(want ...string) {
	s.t.Helper()
	var got []string
	for _, link := range actionLinks.FindAllStringSubmatch(s.says(200).body, -1) {
		got = append(got, link[1])
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		s.t.Errorf("the page offers %q, want %q", got, want)
	}
}

func TestButtonsFollowTheRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
			"listeners=PLAINTEXT://"+address+",SASL_PLAINTEXT://broker.example:9093", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			"share.coordinator.state.topic.num.partitions=1")
		var acls *acl.Snapshot
		o := withActions(c, func(cfg *console.Config) { cfg.ACLs = func() *acl.Snapshot { return acls } })
		allow := func(b *kadm.ACLBuilder, pattern kadm.ACLPattern, operations ...kadm.ACLOperation) {
			o.must(o.admin.CreateACLs(t.Context(), b.Allow("User:alice").AllowHosts("*").ResourcePatternType(pattern).Operations(operations...)))
			settle()
			all, err := admin.AllACLs(t.Context(), o.client)
			o.must(all, err)
			acls = admin.ACLSnapshot(acl.Policy{}, all)
		}
		o.createQueue()
		o.commit(1, "jobs")
		allow(kadm.NewACLs().Topics("*").Groups("*"), kadm.ACLPatternLiteral, kadm.OpDescribe, kadm.OpDescribeConfigs)
		allow(kadm.NewACLs().Clusters(), kadm.ACLPatternLiteral, kadm.OpDescribeConfigs)
		o.request("POST", "/login", url.Values{"user": {"alice"}, "password": {"secret"}, "to": {"/topics"}}).says(200, "alice")
		o.open("/configuration").offers() // no broker tells her the operations on the cluster
		allow(kadm.NewACLs().Clusters(), kadm.ACLPatternLiteral, kadm.OpDescribe)
		for _, path := range []string{
			"/topics", "/topic?name=jobs", "/configuration?topic=jobs", "/relays", "/group?id=billing", "/queues", "/queue?id=workers",
			"/configuration?queue=workers", "/configuration", "/acls", "/users", "/quotas", "/rights",
		} {
			o.open(path).offers()
		}
		o.headers["Sec-Fetch-Site"] = "cross-site"
		o.open("/actions/delete-group?id=billing").says(403, "User:alice needs DELETE on the group")
		if strings.Contains(o.log.String(), "delete-group") {
			t.Errorf("another site has written to the log: %s", o.log)
		}
		delete(o.headers, "Sec-Fetch-Site")
		o.open("/actions/delete-topic?topic=jobs").says(403, "User:alice needs DELETE on the topic").omits("To confirm")
		o.logged(`has failed" action=delete-topic user=User:alice client=192.0.2.1:1234 topic=jobs`)

		allow(kadm.NewACLs().Topics("jobs").Groups("billing"), kadm.ACLPatternLiteral, kadm.OpDelete)
		allow(kadm.NewACLs().Groups("workers").Clusters(), kadm.ACLPatternLiteral, kadm.OpAlterConfigs)
		allow(kadm.NewACLs().Topics("shop."), kadm.ACLPatternPrefixed, kadm.OpCreate)
		allow(kadm.NewACLs().TransactionalIDs("gracchus.resend."), kadm.ACLPatternPrefixed, kadm.OpWrite)
		o.open("/topics").offers("create-topic")
		o.open("/topic?name=jobs").offers("delete-records", "delete-topic")
		o.open("/topic?name=dlq.jobs").offers()
		o.open("/group?id=billing").offers("delete-group")
		o.open("/queue?id=workers").offers("pause", "resend")
		o.open("/configuration?queue=workers").offers("edit-setting")
		o.open("/quotas").offers("add-quotas")
		o.open("/users").offers()

		// The right ends between the preview and its confirmation.
		preview := o.open("/actions/delete-topic?topic=jobs")
		o.must(o.admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("jobs").Deny("User:alice").DenyHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDelete)))
		settle()
		preview.submit("confirmation", "jobs").says(403, "needs DELETE")
	})
}
