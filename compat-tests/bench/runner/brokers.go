package runner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// These properties make Gracchus do work that a peer does by default.
const (
	FullValidation = "record.validation=full"
	SyncedWrites   = "log.flush.interval.messages=1"
)

// properties are set for every measured broker.
var properties = []string{
	"auto.create.topics.enable=false",
	"zookeeper.session.timeout.ms=60000", // a machine that stalls for a while must not spoil a run
	"connections.max.idle.ms=3600000",    // clients wait while a peer warms up
	"log.segment.delete.delay.ms=100",    // otherwise the files are deleted a minute later, during another measurement
}

func (b *Bench) Options(more ...string) harness.Options {
	return harness.Options{Properties: slices.Concat(properties, more), Measured: true}
}

func (b *Bench) Binary(subject string) string {
	if subject == results.Earlier {
		return b.Against
	}
	return harness.Binary(b)
}

// Start starts a broker with an empty directory.
func (b *Bench) Start(subject string, more ...string) *harness.Broker {
	o := b.Options(more...)
	if subject == results.Kafka {
		o.ZooKeeper = harness.ZooKeeper(b)
	}
	return b.Restart(subject, o)
}

// Restart starts a broker on the directory of an earlier one.
func (b *Bench) Restart(subject string, o harness.Options) *harness.Broker {
	broker := b.Launch(subject, o)
	b.Running[subject] = Cluster{broker}
	return broker
}

func (b *Bench) Launch(subject string, o harness.Options) *harness.Broker {
	if results.IsJVM(subject) {
		o.JavaOpts = JavaOptions(b.HeapGiB)
	}
	switch subject {
	case results.Kafka:
		return harness.StartKafka(b, o)
	case results.Kafka4:
		return harness.StartKafka4(b, o)
	case results.OursACLs:
		o.Properties = slices.Concat(o.Properties, WithACLs)
	case results.Earlier:
		o.Binary = b.Against
	case results.OursFull:
		o.Properties = append(slices.Clone(o.Properties), FullValidation)
	case results.OursSynced:
		o.Properties = append(slices.Clone(o.Properties), SyncedWrites)
	}
	return harness.StartGracchus(b, o)
}

func (b *Bench) StartAll() map[string]Cluster {
	for _, subject := range b.Brokers {
		b.Progress.Say("starting " + subject)
		b.Start(subject)
	}
	return b.Running
}

// StartCluster starts three brokers with empty directories on an Apache ZooKeeper. Gracchus
// uses this ZooKeeper, too. Topics have a replica on each broker.
func (b *Bench) StartCluster(subject string, more ...string) (Cluster, error) {
	return b.StartClusterOn(subject, 1, more...)
}

// StartClusterOn is StartCluster for brokers with several log directories.
func (b *Bench) StartClusterOn(subject string, directories int, more ...string) (Cluster, error) {
	return b.StartClusterAt(b.zookeeper(), subject, directories, more...)
}

// StartClusterAt is StartClusterOn with a given ZooKeeper.
func (b *Bench) StartClusterAt(zookeeper, subject string, directories int, more ...string) (Cluster, error) {
	var c Cluster
	for id := 1; id <= ClusterSize; id++ {
		b.Progress.Say(fmt.Sprintf("starting %s, broker %d", subject, id))
		its := []string{fmt.Sprintf("broker.id=%d", id), fmt.Sprintf("default.replication.factor=%d", ClusterSize)}
		var dirs []string
		for range directories {
			dirs = append(dirs, b.TempDir())
		}
		c = append(c, b.Launch(subject,
			harness.Options{ZooKeeper: zookeeper, Dirs: dirs, Properties: slices.Concat(properties, its, more), Measured: true}))
		b.Running[subject] = c
	}
	return c, c.UntilComplete()
}

// zookeeper returns a connect string for a new cluster.
func (b *Bench) zookeeper() string {
	if b.InMemory {
		return harness.StartZooKeeper(b).Addr() // the shared one has its files on the disk
	}
	return harness.ZooKeeper(b)
}

func (b *Bench) StartClusters(more ...string) error {
	for _, subject := range b.Brokers {
		if _, err := b.StartCluster(subject, more...); err != nil {
			return fmt.Errorf("three brokers, %s: %w", subject, err)
		}
	}
	return nil
}

func (b *Bench) Topic() string {
	b.made++
	return fmt.Sprintf("bench-%d", b.made)
}

func (b *Bench) Group() string {
	b.made++
	return fmt.Sprintf("bench-group-%d", b.made)
}

// Drop deletes a topic and waits until its files are deleted.
func (b *Bench) Drop(c Cluster, topic string) error {
	if err := setup.DeleteTopics(c.Addr(), topic); err != nil {
		return err
	}
	for _, broker := range c {
		if err := UntilGone(filepath.Join(broker.Options.Dirs[0], topic+"*")); err != nil {
			return err
		}
	}
	return nil
}

func UntilGone(pattern string) (err error) {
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

// WithACLs are the properties of a broker with an authorizer. The client of the benchmark is
// anonymous and may do what no ACL is about.
var WithACLs = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"}

func WriteFile(b *Bench, dir, name, content string) string {
	file := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
		b.Fatal(err)
	}
	return file
}
