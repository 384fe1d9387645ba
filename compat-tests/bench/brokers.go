package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The measured subjects.
const (
	ours       = "gracchus"
	oursFull   = "gracchus, full"   // with fullValidation
	oursSynced = "gracchus, synced" // with syncedWrites
	kafka      = "kafka"
	theFloor   = "floor"
	// earlier is another build of Gracchus, which --against names. It takes Kafka's place in the measurements.
	earlier = "gracchus, the other build"
)

// These properties make Gracchus do work that a peer does by default.
const (
	fullValidation = "record.validation=full"
	syncedWrites   = "log.flush.interval.messages=1"
)

// properties are set for every measured broker.
var properties = []string{
	"auto.create.topics.enable=false",
	"zookeeper.session.timeout.ms=60000", // a machine that stalls for a while must not spoil a run
	"connections.max.idle.ms=3600000",    // clients wait while a peer warms up
	"log.segment.delete.delay.ms=100",    // otherwise the files are deleted a minute later, during another measurement
}

// cluster is a set of brokers of one kind that work together. Most scenarios measure a single
// broker, which is a cluster of one.
type cluster []*harness.Broker

const clusterSize = 3

// addr is the address that clients connect to first. They find the other brokers through it.
func (c cluster) addr() string { return c[0].Addr }

// spent is the processor time that all brokers use while a function runs.
func (c cluster) spent(do func() error) (time.Duration, error) { return spent(c.pids(), do) }

func (c cluster) pids() (pids []int) {
	for _, broker := range c {
		pids = append(pids, broker.Pid())
	}
	return pids
}

// memory is the sum of the resident memory of all brokers, now and at its peak. The brokers may
// reach their peaks at different times, so the sum of the peaks is an upper bound.
func (c cluster) memory() (sum memory, err error) {
	for _, broker := range c {
		m, err := memoryOf(broker.Pid())
		if err != nil {
			return memory{}, err
		}
		sum.resident += m.resident
		sum.anonymous += m.anonymous
		sum.peak += m.peak
	}
	return sum, nil
}

func (c cluster) ended() bool {
	return slices.ContainsFunc(c, func(b *harness.Broker) bool { return b.Ended() })
}

// stop stops all brokers with SIGTERM, one after the other.
func (c cluster) stop(b *bench) {
	for _, broker := range c {
		broker.StopCleanly(b)
	}
}

// destroy kills all brokers and deletes their files.
func (c cluster) destroy() {
	for _, broker := range c {
		broker.Kill()
		for _, dir := range broker.Options.Dirs {
			os.RemoveAll(dir)
		}
	}
}

func (b *bench) options(more ...string) harness.Options {
	return harness.Options{Properties: slices.Concat(properties, more), Measured: true}
}

func (b *bench) binary(subject string) string {
	if subject == earlier {
		return b.against
	}
	return harness.Binary(b)
}

// start starts a broker with an empty directory.
func (b *bench) start(subject string, more ...string) *harness.Broker {
	o := b.options(more...)
	if subject == kafka {
		o.ZooKeeper = harness.ZooKeeper(b)
	}
	return b.restart(subject, o)
}

// restart starts a broker on the directory of an earlier one.
func (b *bench) restart(subject string, o harness.Options) *harness.Broker {
	broker := b.launch(subject, o)
	b.running[subject] = cluster{broker}
	return broker
}

func (b *bench) launch(subject string, o harness.Options) *harness.Broker {
	if isJVM(subject) {
		o.JavaOpts = javaOptions(b.heapGiB)
	}
	switch subject {
	case kafka:
		return harness.StartKafka(b, o)
	case kafka4:
		return harness.StartKafka4(b, o)
	case oursACLs:
		o.Properties = slices.Concat(o.Properties, withACLs)
	case earlier:
		o.Binary = b.against
	case oursFull:
		o.Properties = append(slices.Clone(o.Properties), fullValidation)
	case oursSynced:
		o.Properties = append(slices.Clone(o.Properties), syncedWrites)
	}
	return harness.StartGracchus(b, o)
}

func (b *bench) startAll() map[string]cluster {
	for _, subject := range b.brokers {
		b.progress.say("starting " + subject)
		b.start(subject)
	}
	return b.running
}

// startWithFloor starts the floor, all brokers, and those in more, and heats Kafka.
func (b *bench) startWithFloor(more ...string) (*floor, error) {
	f, err := startFloor(b.TempDir())
	if err != nil {
		return nil, err
	}
	b.Cleanup(f.stop)
	b.startAll()
	for _, subject := range more {
		b.start(subject)
	}
	return f, heatRecords(b, kafka)
}

// startCluster starts three brokers with empty directories on an Apache ZooKeeper. Gracchus
// uses this ZooKeeper, too. Topics have a replica on each broker.
func (b *bench) startCluster(subject string, more ...string) (cluster, error) {
	return b.startClusterOn(subject, 1, more...)
}

// startClusterOn is startCluster for brokers with several log directories.
func (b *bench) startClusterOn(subject string, directories int, more ...string) (cluster, error) {
	return b.startClusterAt(b.zookeeper(), subject, directories, more...)
}

// startClusterAt is startClusterOn with a given ZooKeeper.
func (b *bench) startClusterAt(zookeeper, subject string, directories int, more ...string) (cluster, error) {
	var c cluster
	for id := 1; id <= clusterSize; id++ {
		b.progress.say(fmt.Sprintf("starting %s, broker %d", subject, id))
		its := []string{fmt.Sprintf("broker.id=%d", id), fmt.Sprintf("default.replication.factor=%d", clusterSize)}
		var dirs []string
		for range directories {
			dirs = append(dirs, b.TempDir())
		}
		c = append(c, b.launch(subject, harness.Options{ZooKeeper: zookeeper, Dirs: dirs, Properties: slices.Concat(properties, its, more), Measured: true}))
		b.running[subject] = c
	}
	return c, c.untilComplete()
}

// zookeeper returns a connect string for a new cluster.
func (b *bench) zookeeper() string {
	if b.inMemory {
		return harness.StartZooKeeper(b).Addr() // the shared one has its files on the disk
	}
	return harness.ZooKeeper(b)
}

func (b *bench) startClusters(more ...string) error {
	for _, subject := range b.brokers {
		if _, err := b.startCluster(subject, more...); err != nil {
			return fmt.Errorf("three brokers, %s: %w", subject, err)
		}
	}
	return nil
}

func (b *bench) topic() string {
	b.made++
	return fmt.Sprintf("bench-%d", b.made)
}

func (b *bench) group() string {
	b.made++
	return fmt.Sprintf("bench-group-%d", b.made)
}

// drop deletes a topic and waits until its files are deleted.
func (b *bench) drop(c cluster, topic string) error {
	if err := deleteTopics(c.addr(), topic); err != nil {
		return err
	}
	for _, broker := range c {
		if err := untilGone(filepath.Join(broker.Options.Dirs[0], topic+"*")); err != nil {
			return err
		}
	}
	return nil
}

func untilGone(pattern string) (err error) {
	var left []string
	gone := poll.Within(30 * time.Second).Every(20 * time.Millisecond).Reaches(func() bool {
		left, err = filepath.Glob(pattern)
		return len(left) == 0
	})
	if !gone {
		return fmt.Errorf("%s is still there 30 s after it was deleted", left[0])
	}
	return err
}
