package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

// newProducer returns a producer whose requests time out soon, so that it does not wait long for
// a broker that is gone.
func newProducer(t *testing.T, c *harness.Cluster, rate *requestRate, number int, topic string, pause time.Duration, opts ...kgo.Opt) *load.Producer {
	t.Helper()
	opts = append(opts, kgo.ProduceRequestTimeout(5*time.Second), kgo.RequestTimeoutOverhead(2*time.Second))
	p := load.New(client(t, c.Addrs(), opts...), number, topic, faultPartitions)
	p.Pause, p.Slow = pause, rate.slow
	return p
}

// busyTopic is a topic to which producers write until end is called. Its leaders are watched.
type busyTopic struct {
	t         *testing.T
	cluster   *harness.Cluster
	name      string
	producers []*load.Producer
	watch     *watch
	rate      *requestRate
	stop      context.CancelFunc
	running   sync.WaitGroup
}

// startProducers starts a producer for each codec, and waits until they make progress. pause is the
// time between two records of a producer.
func startProducers(t *testing.T, c *harness.Cluster, topic string, pause time.Duration, codecs ...kgo.CompressionCodec) *busyTopic {
	t.Helper()
	rate := new(requestRate)
	b := &busyTopic{t: t, cluster: c, name: topic, watch: newWatch(t, c, rate, topic), rate: rate}
	for i, codec := range codecs {
		b.producers = append(b.producers, newProducer(t, c, rate, i, topic, pause, kgo.ProducerBatchCompression(codec)))
	}
	ctx, stop := context.WithCancel(context.Background())
	b.stop = stop
	t.Cleanup(stop)
	for _, p := range b.producers {
		b.running.Go(func() { p.Run(ctx) })
	}
	b.running.Go(func() { b.watch.run(ctx) })
	b.awaitProgress()
	return b
}

// awaitProgress waits until more records are acknowledged.
func (b *busyTopic) awaitProgress() {
	b.t.Helper()
	before := load.Acknowledged(b.producers)
	upTo(time.Minute).Until(b.t, "the producers continue", func() bool { return load.Acknowledged(b.producers) > before+100 })
}

// end ends the producers and checks the leaders and the records. It returns the records by partition.
func (b *busyTopic) end() [][]*kgo.Record {
	b.t.Helper()
	b.stop()
	b.running.Wait()
	b.watch.report()
	all := readAll(b.t, b.cluster, b.name)
	load.Check(b.t, b.producers, all)
	return all
}

// awaitHealthy waits until all brokers take part in fail-over, all replicas are in sync, and records are acknowledged.
func (b *busyTopic) awaitHealthy() {
	b.t.Helper()
	awaitMembers(b.t, b.cluster, len(b.cluster.Members))
	b.awaitProgress()
	upTo(time.Minute).Until(b.t, "all replicas are in sync", b.watch.allInSync)
}
