package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// largeCluster is one broker with an authorizer, whose znodes the tests make large.
type largeCluster struct {
	*testing.T
	properties map[string]string
	log        bytes.Buffer // of the last run
}

func newLargeCluster(t *testing.T, zookeeper string) *largeCluster {
	return &largeCluster{T: t, properties: map[string]string{
		"broker.id": "1", "zookeeper.connect": zookeeper, "log.dirs": t.TempDir(), "gracchus.log.reserve.bytes": "0",
		"listeners": "PLAINTEXT://127.0.0.1:0", "metrics.listener": "off", "controlled.shutdown.enable": "false",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	}}
}

func (c *largeCluster) ok(err error) {
	c.Helper()
	if err != nil {
		c.Fatalf("%.600v", err)
	}
}

// settings reads KAFKA_OPTS again.
func (c *largeCluster) settings() *config.Settings {
	c.Helper()
	settings, _, err := config.Parse(maps.Clone(c.properties))
	c.ok(err)
	return settings
}

// run starts the broker, calls use, and stops the broker.
func (c *largeCluster) run(use func(*kadm.Client)) {
	c.Helper()
	c.log.Reset()
	b, err := broker.New(c.settings(), broker.HostEnv(slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	c.ok(err)
	c.ok(b.Start(c.Context()))
	defer func() { c.ok(b.Stop(context.Background())) }()
	at := b.Info().Endpoints[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))), kgo.RequestTimeoutOverhead(5*time.Minute))
	c.ok(err)
	defer client.Close()
	use(kadm.NewClient(client))
}

func (c *largeCluster) backUpAndRestore() {
	c.Helper()
	var file bytes.Buffer
	quiet := slog.New(slog.DiscardHandler)
	_, err := offline.Backup(c.Context(), c.settings(), &file, quiet)
	c.ok(err)
	_, err = offline.Restore(c.Context(), c.settings(), &file, func(offline.RestoreQuestion) error { return nil }, quiet)
	c.ok(err)
}

// allow lets users read topics, and returns the first error with its message.
func (c *largeCluster) allow(admin *kadm.Client, users, topics []string) error {
	c.Helper()
	results, err := admin.CreateACLs(c.Context(), kadm.NewACLs().Allow(users...).AllowHosts("*").Topics(topics...).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	c.ok(err)
	for _, r := range results {
		if r.Err != nil {
			return fmt.Errorf("%s: %w", r.ErrMessage, r.Err)
		}
	}
	return nil
}

func (c *largeCluster) expectACLs(admin *kadm.Client, want int) {
	c.Helper()
	results, err := admin.DescribeACLs(c.Context(), kadm.NewACLs().Allow().AllowHosts().AnyResource().Operations().ResourcePatternType(kadm.ACLPatternAny))
	c.ok(err)
	if got := len(results[0].Described); got != want {
		c.Errorf("%d ACLs, error %v; want %d", got, results[0].Err, want)
	}
}

func numbered(format string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(format, i)
	}
	return names
}

// onEachZooKeeper runs a test on the embedded ZooKeeper, and on the one in ZOOKEEPER_CONNECT if there is one.
func onEachZooKeeper(t *testing.T, test func(*largeCluster)) {
	t.Setenv("KAFKA_OPTS", "")
	t.Run("embedded", func(t *testing.T) { test(newLargeCluster(t, "embedded")) })
	if servers := os.Getenv("ZOOKEEPER_CONNECT"); servers != "" {
		t.Run("external", func(t *testing.T) {
			test(newLargeCluster(t, fmt.Sprintf("%s/large-%d-%d", servers, os.Getpid(), time.Now().UnixNano())))
		})
	}
}

// The names of these ACL resources and quotas take more than 4 MiB each in a response of ZooKeeper.
func TestLongListsAreReadAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes megabytes to ZooKeeper")
	}
	race.Skip(t, "the race detector makes its large znodes slow")
	onEachZooKeeper(t, func(c *largeCluster) {
		names := numbered("%015000d", 290)
		c.run(func(admin *kadm.Client) {
			c.ok(c.allow(admin, []string{"User:a"}, names))
			var quotas []kadm.AlterClientQuotaEntry
			for _, name := range names {
				quotas = append(quotas, kadm.AlterClientQuotaEntry{
					Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}},
					Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
				})
			}
			_, err := admin.AlterClientQuotas(c.Context(), quotas)
			c.ok(err)
		})
		c.backUpAndRestore()
		c.run(func(admin *kadm.Client) {
			c.expectACLs(admin, len(names))
			if quotas, err := admin.DescribeClientQuotas(c.Context(), false, nil); err != nil || len(quotas) != len(names) {
				c.Errorf("%d quotas, error %v; want %d", len(quotas), err, len(names))
			}
		})
		if strings.Contains(c.log.String(), "lost the connection") {
			c.Errorf("a request was too large for ZooKeeper:\n%.2000s", &c.log)
		}
		if n := strings.Count(c.log.String(), "higher -Djute.maxbuffer"); n != 2 {
			c.Errorf("%d warnings that Kafka cannot read a list, want one for ACLs and one for quotas:\n%.2000s", n, &c.log)
		}
	})
}

func TestLimitOfOneZnodeIsNamed(t *testing.T) {
	onEachZooKeeper(t, func(c *largeCluster) {
		c.run(func(admin *kadm.Client) {
			err := c.allow(admin, numbered("User:%01000d", 1100), []string{"t"})
			if !errors.Is(err, kerr.InvalidRequest) || !strings.Contains(err.Error(), "1100 ACLs") || !strings.Contains(err.Error(), "1048575") {
				c.Errorf("too many ACLs on a resource: error %v, want one that names the limit", err)
			}
			c.ok(c.allow(admin, []string{"User:a"}, []string{"t"}))
			c.expectACLs(admin, 1)

			var values []kadm.AlterConfig
			for _, name := range numbered("custom.%d", 40) {
				values = append(values, kadm.AlterConfig{Name: name, Value: new(strings.Repeat("x", 30_000))})
			}
			altered, err := admin.AlterBrokerConfigs(c.Context(), values, 1)
			c.ok(err)
			if r := altered[0]; !errors.Is(r.Err, kerr.InvalidConfig) || !strings.Contains(r.ErrMessage, "1048575") {
				c.Errorf("too large a configuration: error %v, %q; want one that names the limit", r.Err, r.ErrMessage)
			}
		})
	})
}

// -Djute.maxbuffer raises the limit. What it has let in stays usable without it.
func TestJuteMaxBuffer(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes megabytes to ZooKeeper")
	}
	race.Skip(t, "the race detector makes its large znodes slow")
	c := newLargeCluster(t, "embedded")
	users := numbered("User:%01000d", 4500)
	t.Setenv("KAFKA_OPTS", "-Djute.maxbuffer=0x800000")
	c.run(func(admin *kadm.Client) { c.ok(c.allow(admin, users, []string{"t"})) })
	t.Setenv("KAFKA_OPTS", "")
	c.backUpAndRestore()
	c.run(func(admin *kadm.Client) { c.expectACLs(admin, len(users)) })

	for _, wrong := range []string{"8M", "", "-1", "4294967296"} {
		t.Setenv("KAFKA_OPTS", "-Djute.maxbuffer="+wrong)
		if _, _, err := config.Parse(c.properties); err == nil || !strings.Contains(err.Error(), "jute.maxbuffer") {
			t.Errorf("-Djute.maxbuffer=%s: error %v, want one that names it", wrong, err)
		}
	}
}
