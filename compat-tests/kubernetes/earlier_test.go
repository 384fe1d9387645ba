package kubernetes

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestKubernetesEarlierChart upgrades the chart and the image of the previous release, turns on mutual TLS, and goes back.
func TestKubernetesEarlierChart(t *testing.T) {
	r := runningRelease(t, "earlier", "brokers=3", "zookeeper.servers=1", "tls.secret=tls")
	r.chart = filepath.Join(os.Getenv("KUBERNETES_DIST"), "gracchus-0.0.1.tgz")
	ca := harness.NewCA(t, "ca")
	r.setCertificate(ca, "kafka")
	r.upgrade()
	zookeeper := r.identities("kafka-zookeeper-0")
	load := startTraffic(r, []kgo.Opt{kgo.SeedBrokers(r.bootstrap()), kgo.DialTLSConfig(ca.Client(ca.Issue("admin", 24*time.Hour)))})
	roll := func(name, version string, action func()) {
		load.step(name, func() {
			if fewest := r.fewestReady(action); fewest != 2 {
				t.Errorf("%s: the fewest ready brokers were %d, want 2", name, fewest)
			}
			shows(t, r.gracchus("version"), version)
		})
	}
	r.chart, r.values, r.flags = "", nil, []string{"--reuse-values"}
	load.step("only the chart", func() {
		// This restarts the brokers only if the chart gives them other pods than the previous one.
		if fewest := r.fewestReady(func() { r.upgrade("image.tag=0.0.1") }); fewest < 2 {
			t.Errorf("only the chart: the fewest ready brokers were %d, want at least 2", fewest)
		}
		shows(t, r.gracchus("version"), " 0.0.1")
	})
	roll("upgrade", " 0.1.0", func() { r.upgrade("image.tag=0.1.0") })
	roll("mutual TLS", " 0.1.0", func() {
		r.upgrade(`properties.ssl\.client\.auth=required`, `properties.ssl\.principal\.mapping\.rules=RULE:^CN=([a-z]+).*$/$1/`)
	})
	roll("rollback", " 0.0.1", func() { r.must(r.try("helm", "", "rollback", r.name, "1", "--timeout", patience.String())) })
	if r.identities("kafka-zookeeper-0") != zookeeper {
		t.Error("ZooKeeper has restarted")
	}
	load.verify()
}
