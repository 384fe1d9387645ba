package compat

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// beforeJobSettings is a release that has share groups, but not the feature queue.version.
const beforeJobSettings = "eba2bc71"

// TestJobSettingsBesideAnEarlierRelease lets a broker of that release join a cluster, and then stay alone.
func TestJobSettingsBesideAnEarlierRelease(t *testing.T) {
	t.Parallel()
	c := &featureCluster{t: t, zookeeper: harness.ZooKeeper(t)}
	start := func(id int, binary string) *harness.Broker {
		o := c.options(id)
		o.Binary = binary
		o.Properties = append(o.Properties, "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "share.coordinator.state.topic.num.partitions=1")
		return harness.StartGracchus(t, o)
	}
	earlier := harness.Earlier(t, beforeJobSettings)
	present := start(1, "")
	runDocumented(t, present, "gracchus group create-queue ordered --topic jobs --order key --paused")

	older := start(2, earlier)
	c.await(present, "knows both brokers", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
	c.await(older, "knows both brokers", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
	c.awaitFeatureOff(present, "queue.version")
	runDocumented(t, older, `gracchus doctor || true  # shows has gracchus.order, gracchus.paused, gracchus.prefetch. Brokers of an earlier release
gracchus group resume ordered  # prints: resumed queue ordered
! gracchus group pause ordered  # shows lack it: 2
gracchus group config ordered --order none
gracchus group create-queue mixed --topic jobs  # shows gets no prefetch limit
gracchus group config mixed  # shows 60000
! gracchus group config mixed --ttl 1h  # shows lack it: 2
! gracchus group config mixed --lock 10m  # shows broker 2, which has an earlier release
gracchus group config mixed --retry 1s,1s,1s,1s,1s,1s,1s,1s,1s,1s  # shows from 5 to 10`)

	c.zookeeper = harness.ZooKeeper(t)
	runDocumented(t, start(3, earlier), `gracchus group create-queue old --topic jobs --order none  # shows gets a lock of 1m0s
! gracchus group create-queue old --topic jobs --prefetch 1  # shows needs a current release
! gracchus group pause old  # shows needs a current release
gracchus group resume old  # prints: queue old is not paused`)
}

// awaitFeatureOff waits until a broker no longer announces a feature as on.
func (c *featureCluster) awaitFeatureOff(b *harness.Broker, name string) {
	c.t.Helper()
	seed := franz(c.t, b).SeedBrokers()[0]
	poller.Until(c.t, name+" is off", func() bool {
		resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(c.t.Context(), seed)
		return err == nil && !slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == name && f.MaxVersionLevel > 0
		})
	})
}

func TestJobsExpireWithoutAWorker(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{Properties: []string{"share.coordinator.state.topic.num.partitions=1"}})
	runDocumented(t, b, `gracchus group create-queue workers --topic jobs --ttl 1s --dead-letters
echo 'too late' | gracchus produce jobs
gracchus consume dlq.workers --from-beginning --max-messages 1 --format text  # shows gracchus.message.ttl.ms`)
}
