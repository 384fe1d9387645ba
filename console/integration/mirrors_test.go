package integration

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/console"
)

func TestMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		const sourceAddress = "source.example:9092"
		dir := t.TempDir()
		must(nil, os.WriteFile(filepath.Join(dir, "old.properties"), []byte("bootstrap.servers="+sourceAddress), 0o600))
		c := startCluster(t, "gracchus.mirror.sources.dir="+dir, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
		lacks := func(path string, parts ...string) {
			t.Helper()
			page := c.get(path, http.StatusOK)
			for _, part := range parts {
				if strings.Contains(page, part) {
					t.Errorf("%s has %q", path, part)
				}
			}
		}
		lacks("/", "/mirrors")
		c.wants("/mirrors", "There are no mirrors")

		c.startBroker(t, map[string]string{"listeners": "PLAINTEXT://" + sourceAddress, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "embedded"})
		client, err := c.connect(t.Context(), "", "", kgo.SeedBrokers(sourceAddress))
		must(nil, err)
		defer client.Close()
		source := kadm.NewClient(client)
		must(source.CreateTopic(t.Context(), 100, 1, nil, "orders"))
		must(source.CreateTopic(t.Context(), 1, 1, nil, "payments"))
		meta, err := source.BrokerMetadata(t.Context())
		must(nil, err)
		must(nil, mirrors.Store(t.Context(), c.client, "old", nil, map[string]string{"topics": ".*", "cluster.id": meta.Cluster}))
		time.Sleep(6 * time.Second)
		c.console = console.New(console.Config{Open: true, Actions: true, Connect: c.connect, BrokerID: 1, HasMirrors: func() bool { return true }})
		defer c.console.Close()
		c.wants("/mirrors", "Queues Mirrors", "Records copied 100 %", "orders -99 following 0 0 0 0", "Page 1 of 2")
		lacks("/mirrors", "payments")
		c.get("/mirrors?name=other", http.StatusNotFound)
		c.wants("/topic?name=orders", "This topic follows another cluster", "Delete the topic")
		lacks("/topic?name=orders", "Write a message", "Add partitions", "Delete records", "Edit retention.ms", "Edit gracchus.mirror")
		lacks("/messages?topic=payments", "Write a message")

		must(source.DeleteTopic(t.Context(), "payments"))
		time.Sleep(6 * time.Second)
		c.wants("/mirrors", "Seconds payments -0 source-missing Reason the source does not have the topic")
		c.wants("/problems", "Failure Mirror old, payments-0: source-missing", "The last known lag is 0 records")

		must(c.admin.CreateTopic(t.Context(), 1, 1, nil, "own"))
		must(nil, admin.TopicResource("own").Alter(t.Context(), c.client, []admin.Property{{Name: "gracchus.mirror.state", Value: "fenced"}}, nil))
		c.wants("/topic?name=own", "This topic is fenced", "Delete records")
		lacks("/topic?name=own", "Write a message", "Add partitions")

		must(nil, os.WriteFile(filepath.Join(dir, "old.properties"), []byte("bootstrap.servers=<i>:x"), 0o600))
		c.cut(sourceAddress)
		time.Sleep(time.Minute)
		for _, path := range []string{"/mirrors", "/problems"} {
			c.wants(path, "&lt;i&gt;:x")
			lacks(path, "<i>")
		}

		only := kadm.NewACLs().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:*").AllowHosts("*").Operations(kadm.OpClusterAction)
		must(c.admin.CreateACLs(t.Context(), only))
		time.Sleep(6 * time.Second)
		c.get("/mirrors", http.StatusForbidden)
		c.wants("/problems", "Not checked: mirrors. The ACLs do not allow")
		lacks("/problems", "Mirror old")
	})
}
