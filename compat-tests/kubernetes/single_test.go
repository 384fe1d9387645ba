package kubernetes

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestKubernetesSingleBroker begins with the default values, and grows into a cluster while a client produces.
func TestKubernetesSingleBroker(t *testing.T) {
	const settings = " /run/gracchus/server.properties"
	r := runningRelease(t, "single")
	r.upgrade()
	load := startTraffic(r, []kgo.Opt{kgo.SeedBrokers("kafka.single.svc.cluster.local:9092")})
	load.step("new image", func() { r.upgrade("image.tag=0.2.0") })
	load.step("delete the broker", func() { r.kubectl("delete", "pod", "kafka-0"); r.awaitReady("broker", 1) })
	load.step("kill -9 the broker", func() { r.kill("kafka-0"); r.awaitReady("broker", 1) })
	load.step("move to an ensemble", func() {
		backup := r.must(r.shell("kafka-0", "", "gracchus backup /tmp/backup"+settings+" >&2 && cat /tmp/backup"))
		r.upgrade("maintenance=true", "zookeeper.servers=1")
		r.must(r.shell("kafka-0", backup, "cat >/tmp/backup && gracchus restore --yes /tmp/backup"+settings))
		r.must(r.shell("kafka-0", "", "gracchus restore --from-logs --yes"+settings))
		r.upgrade("maintenance=false")
		r.must(r.shell("kafka-0", "", "gracchus restore --confirm "+loadTopic+settings))
	})
	load.step("second release on that ensemble", func() {
		other := &release{t: t, cluster: r.cluster, name: "other", namespace: r.namespace}
		defer other.try("helm", "", "uninstall", other.name)
		other.upgrade("brokers=2", "firstBrokerId=2000", "zookeeper.connect=kafka-zookeeper:2181/other", "zookeeper.jaasSecret=kafka-zookeeper")
		if out := other.gracchus("cluster"); !strings.HasPrefix(out, "2000\t") || strings.Count(out, "\n") != 2 {
			t.Errorf("the second release has these brokers:\n%s", out)
		}
	})
	load.verify()
}
