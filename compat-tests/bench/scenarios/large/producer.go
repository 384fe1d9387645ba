package large

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const (
	responsesOfClient = "responses/s of a client"
	brokenConnections = "broken connections"
)

const (
	nearRate    = 100 // records a second of the measured producer
	sideHeapGiB = 2   // of each Kafka broker
)

// sideCase is a load with a number of clients.
type sideCase struct {
	sideLoad
	n int
}

// recordBytes returns the size of the measured producer's records.
func (l sideCase) recordBytes() int { return cmp.Or(l.batch, workload.LatencyValue) }

func sideCases(s runner.LargeSizes, subject string) (cases []sideCase) {
	for _, l := range sideLoads(s) {
		if l.scrapes && subject == results.Kafka {
			continue
		}
		cases = append(cases, sideCase{l, l.clients})
		if s.Varied && !l.scrapes && subject != results.Kafka {
			cases = append(cases, sideCase{l, 10 * l.clients})
		}
	}
	return cases
}

// measureProducers measures a producer beside each load. The loads of a subject share a cluster.
func measureProducers(r *scaleRun) {
	r.HeapGiB = sideHeapGiB
	for _, subject := range r.Brokers {
		cases := sideCases(r.sizes, subject)
		var names []string
		for _, next := range cases {
			names = append(names, next.caseName(next.n))
		}
		r.share(subject, names, func() error {
			c, err := startSideCluster(r.Bench, subject)
			if err != nil {
				return err
			}
			if err := c.measureQuiet(cases); err != nil {
				return err
			}
			for i, next := range cases {
				r.measureCase(names[i], subject, func() (results.Values, error) { return c.measure(next) })
			}
			return nil
		})
		r.WarmUps = nil
	}
}

// sideCluster has three brokers. The first leads the partition of the measured producer, and gets all loads.
type sideCluster struct {
	runner.Cluster
	b       *runner.Bench
	subject string
	leader  *wire.Conn
	near    ledTopic        // of the measured producer
	wide    ledTopic        // empty, with three replicas
	quiet   map[int]float64 // the p99 without a load, by the size of the record
}

type ledTopic struct {
	name string
	id   [16]byte
}

func startSideCluster(b *runner.Bench, subject string) (*sideCluster, error) {
	brokers, err := startThree(b, subject)
	if err != nil {
		return nil, err
	}
	if err := runner.WarmForEvent(b, subject); err != nil {
		return nil, err
	}
	c := &sideCluster{Cluster: brokers, b: b, subject: subject, quiet: map[int]float64{}}
	if c.leader, err = wire.Dial(c.Addr()); err != nil {
		return nil, err
	}
	b.Cleanup(func() { c.leader.Close() })
	if c.near, err = c.createLed(1, runner.ClusterSize); err != nil {
		return nil, err
	}
	c.wide, err = c.createLed(sessionPartitions/b.Scale.Large.Fewer, runner.ClusterSize)
	return c, err
}

// createLed creates a topic whose partitions the first broker leads.
func (c *sideCluster) createLed(partitions, replicas int) (ledTopic, error) {
	t := kmsg.CreateTopicsRequestTopic{Topic: c.b.Topic(), NumPartitions: -1, ReplicationFactor: -1}
	for i := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: []int32{1, 2, 3}[:replicas]})
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr()))
	if err != nil {
		return ledTopic{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(timeout.Admin.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{t}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return ledTopic{}, err
	}
	if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); err != nil {
		return ledTopic{}, fmt.Errorf("create %s: %w", t.Topic, err)
	}
	if err := c.UntilLed(t.Topic); err != nil {
		return ledTopic{}, err
	}
	described, err := c.leader.Ask(wire.MetadataRequest(t.Topic))
	if err != nil {
		return ledTopic{}, err
	}
	return ledTopic{t.Topic, described.(*kmsg.MetadataResponse).Topics[0].TopicID}, nil
}

func (c *sideCluster) untilInSync(topics ...string) error {
	return c.UntilAll(c.b.Scale.Large.Limit, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == runner.ClusterSize
	})
}

// leadIn lets a load reach its steady state. A JVM gets longer, to compile what the load adds to its warm-up.
func (c *sideCluster) leadIn(record int) error {
	length := c.b.Scale.Latency / 5
	if results.IsJVM(c.subject) {
		length = c.b.Scale.Latency
	}
	_, err := c.produceFor(length, record)
	return err
}

// measureQuiet measures each size of records once, before any load. The end of a load would raise the figure, and so the aim.
func (c *sideCluster) measureQuiet(cases []sideCase) (err error) {
	if err := c.untilInSync(c.near.name); err != nil {
		return err
	}
	for _, next := range cases {
		record := next.recordBytes()
		if c.quiet[record] > 0 {
			continue
		}
		if err := c.leadIn(record); err != nil {
			return err
		}
		c.quiet[record], err = c.produceFor(c.b.Scale.Latency, record)
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *sideCluster) measure(l sideCase) (results.Values, error) {
	if err := c.untilInSync(c.near.name); err != nil {
		return nil, err
	}
	record := l.recordBytes()
	clients := newSideClients(c.Addr())
	defer clients.stop()
	finish, err := l.start(c, clients, l.n)
	if err != nil {
		return nil, err
	}
	if err := c.leadIn(record); err != nil {
		return nil, err
	}
	values := results.Values{results.QuietP99: c.quiet[record]}
	begin, before := time.Now(), clients.responses.Load()
	cpu, err := c.Cluster[:1].Spent(func() (err error) {
		values[results.P99], err = c.produceFor(c.b.Scale.Latency, record)
		return err
	})
	if err != nil {
		return nil, err
	}
	took := time.Since(begin).Seconds()
	values[results.CoreShare] = 100 * cpu.Seconds() / took
	values[responsesOfClient] = float64(clients.responses.Load()-before) / float64(l.n) / took
	values[brokenConnections] = float64(clients.broken.Load())
	m, err := process.MemoryOf(c.Cluster[0].Pid())
	if err != nil {
		return nil, err
	}
	values[results.Resident] = float64(m.Resident) / 1e6
	if err := c.AllInSync(c.near.name); err != nil {
		return nil, err
	}
	clients.stop()
	if finish != nil {
		err = finish(values)
	}
	return values, err
}

// produceFor returns the p99 in ms of a producer with acks=all and one request in flight. A record's latency counts from
// when it is due. Each request stands for all records that are due when it is sent.
func (c *sideCluster) produceFor(length time.Duration, record int) (_ float64, err error) {
	w, err := wire.Dial(c.Addr())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	defer noise.HoldGarbage()()
	exact := noise.ExactTimer()
	defer exact.Stop()
	batch := wire.BatchOfOne(make([]byte, record))
	n := max(1, int(length.Seconds()*nearRate))
	begin := time.Now()
	due := func(i int) time.Time { return begin.Add(time.Duration(i) * time.Second / nearRate) }
	var latencies []float64
	for len(latencies) < n {
		exact.Sleep(time.Until(due(len(latencies))))
		sent := time.Now()
		if err := w.Produce(c.near.name, 0, batch); err != nil {
			return 0, err
		}
		acknowledged := time.Now()
		for len(latencies) < n && !due(len(latencies)).After(sent) {
			latencies = append(latencies, acknowledged.Sub(due(len(latencies))).Seconds()*1e3)
		}
	}
	slices.Sort(latencies)
	return results.Percentile(latencies, 0.99), nil
}
