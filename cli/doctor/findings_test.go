package doctor

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// The broker reports a certificate that the client never sees. If the client sees it too, it is still one problem.
func TestCertificateOfAnotherListener(t *testing.T) {
	t.Parallel()
	ca := tlsconftest.NewCA(t, "ca")
	keys := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(60 * time.Hour) })
	address, _ := start(t, "listeners=PLAINTEXT://ADDRESS,SSL://127.0.0.1:0",
		"ssl.keystore.type=PEM", "ssl.keystore.key="+string(keys.Key), "ssl.keystore.certificate.chain="+string(keys.Certificates))
	const want = "certificate: listener SSL of broker 7 (CN=broker) expires in 2 days"
	check(t, examine(t, address, nil), want)

	address, _ = start(t, "listeners=SSL://ADDRESS", "inter.broker.listener.name=SSL", "ssl.truststore.type=PEM", "ssl.truststore.certificates="+string(ca.TrustStore().Certificates),
		"ssl.keystore.type=PEM", "ssl.keystore.key="+string(keys.Key), "ssl.keystore.certificate.chain="+string(keys.Certificates))
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, []byte(ca.TrustStore().Certificates), 0o600); err != nil {
		t.Fatal(err)
	}
	check(t, examine(t, address, nil, "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location="+file), want)
}

// Lag must grow for minutes, so this broker runs in memory with the clock of the test.
func TestGrowingLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var listeners sync.Map
		listen := func(_ context.Context, address string) (net.Listener, error) {
			l := inproc.Listen(address)
			listeners.Store(address, l)
			return l, nil
		}
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			if l, ok := listeners.Load(address); ok {
				return l.(*inproc.Listener).Dial(ctx)
			}
			return nil, fmt.Errorf("nobody listens on %s", address)
		}
		settings, _, err := config.Parse(map[string]string{
			"broker.id": "1", "listeners": "PLAINTEXT://broker.example:9092", "log.dirs": "/a", "zookeeper.connect": "embedded",
			"metrics.listener": "127.0.0.1:9644", "offsets.topic.num.partitions": "1",
		})
		must(settings, err)
		b, err := broker.New(settings, broker.Env{
			FS: vfstest.NewMem(), Listen: listen, Dial: dial, Logger: slog.New(slog.DiscardHandler),
			FileID:             func(path string) (string, error) { return path, nil },
			Hostname:           func(context.Context) string { return "machine" },
			OpenZooKeeperStore: func(string) (zkserver.Store, error) { return zkserver.NewMemStore(), nil },
		})
		must(b, err)
		must(nil, b.Start(ctx))
		defer func() { must(nil, b.Stop(ctx)) }()
		k, err := kgo.NewClient(kgo.SeedBrokers("broker.example:9092"), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }))
		must(k, err)
		defer k.Close()
		must(kadm.NewClient(k).CreateTopic(ctx, 1, 1, nil, "orders"))
		must(nil, kadm.NewClient(k).CommitAllOffsets(ctx, "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}}}))
		after := func(seconds int) Report {
			for range seconds {
				must(nil, k.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
				time.Sleep(time.Second)
			}
			return examineThrough(t, "broker.example:9092", client.DefaultTimeout, dial)
		}
		check(t, after(120))
		r := after(130)
		check(t, r, "growing-lag: 1 group has no consumers, and the lag has grown over the last 4 minutes")
		if len(r.Problems) == 1 && !slices.Equal(r.Problems[0].Affected, []string{"billing"}) || len(r.Skipped) > 1 { // one is about the machine
			t.Errorf("got %+v", r)
		}
	})
}
