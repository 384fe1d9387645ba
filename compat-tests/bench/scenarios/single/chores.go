package single

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/background"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	coldBacklog = "a backlog is read from the disk"
	compacting  = "a topic is compacted"
	catchingUp  = "a broker catches up"
)

func chores() []background.Chore {
	return []background.Chore{
		{Name: coldBacklog, Start: startColdReads}, {Name: compacting, Start: startCompactions},
		{Name: catchingUp, Kind: results.RareEvent, InMemory: true, Start: startCatchUps},
		{Name: scrubbing, OnlyOurs: true, Start: startScrubs},
	}
}

func fillBacklog(b *runner.Bench, addr, topic string, more ...kgo.Opt) (records int64, err error) {
	l := workload.Records{Record: 1 << 10, Batch: 256 << 10, Codec: "none", Acks: "all", Bytes: b.Scale.Backlog}
	_, err = workload.Produce(addr, topic, l, b.Payload.Values(l.Record), more...)
	return l.Bytes / int64(l.Record), err
}

// segmentsOf returns the log files of a topic's first partition, oldest first.
func segmentsOf(c runner.Cluster, topic string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(c[0].Options.Dirs[0], topic+"-0", "*.log"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no segments", topic)
	}
	return files, err
}

// startColdReads lets a consumer read a topic that is not in the page cache.
func startColdReads(b *runner.Bench, subject, topic string) (background.NextEpisode, error) {
	c, name := runner.Cluster{b.Start(subject)}, b.Topic()
	if err := setup.CreateTopics(c.Addr(), 1, topic, name); err != nil {
		return nil, err
	}
	records, err := fillBacklog(b, c.Addr(), name)
	if err != nil {
		return nil, err
	}
	backlog, err := crowd.DescribeTopic(c.Addr(), name, 1)
	return func() (background.Episode, error) {
		segments, err := segmentsOf(c, name)
		for _, segment := range segments {
			err = errors.Join(err, evict(segment))
		}
		return background.Episode{Work: func() error { return crowd.Skim(backlog, records) }, CleanUp: func() error { return nil }}, err
	}, err
}

func evict(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
}

// keyTwice gives each two records in a row the same key.
type keyTwice struct{ records int64 }

func (k *keyTwice) OnProduceRecordBuffered(r *kgo.Record) {
	r.Key = strconv.AppendInt(nil, k.records/2, 10)
	k.records++
}

// startCompactions lets the cleaner remove every second record of a topic.
func startCompactions(b *runner.Bench, subject, topic string) (background.NextEpisode, error) {
	c := runner.Cluster{b.Start(subject, "log.cleaner.backoff.ms=20")}
	return func() (background.Episode, error) {
		name := b.Topic()
		if err := setup.CreateTopicWith(c.Addr(), 1, name,
			map[string]string{"segment.bytes": fmt.Sprint(max(1<<20, b.Scale.Backlog/10))}); err != nil {
			return background.Episode{}, err
		}
		if _, err := fillBacklog(b, c.Addr(), name, kgo.WithHooks(&keyTwice{})); err != nil {
			return background.Episode{}, err
		}
		segments, err := segmentsOf(c, name)
		if err != nil {
			return background.Episode{}, err
		}
		last := segments[max(0, len(segments)-2)] // the active one is not compacted
		before, err := os.Stat(last)
		return background.Episode{
			Work:    func() error { return compact(c.Addr(), name, last, before.Size()) },
			CleanUp: func() error { return b.Drop(c, name) },
		}, errors.Join(err, runner.WriteBack(b))
	}, setup.CreateTopics(c.Addr(), 1, topic)
}

// compact turns on the compaction of a topic, and waits until a segment has lost its size or its name.
func compact(addr, topic, segment string, size int64) error {
	if err := setup.SetTopicConfig(addr, topic, "cleanup.policy", "compact"); err != nil {
		return err
	}
	compacted := poll.Within(timeout.Load).Reaches(func() bool {
		now, err := os.Stat(segment)
		return errors.Is(err, os.ErrNotExist) || err == nil && now.Size() < size
	})
	if compacted {
		return nil
	}
	return fmt.Errorf("%s is not compacted after %v", segment, timeout.Load)
}

// startCatchUps lets the third broker replicate what the others got while it was stopped. It also follows the partition of the
// foreground.
func startCatchUps(b *runner.Bench, subject, topic string) (background.NextEpisode, error) {
	c, err := b.StartClusterAt(harness.ZooKeeper(b), subject, 1)
	if err != nil {
		return nil, err
	}
	inSync := func(n int, topics ...string) error {
		return c[:1].UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == n })
	}
	return func() (background.Episode, error) {
		name := b.Topic()
		if err := createLedByFirst(c, name); err != nil {
			return background.Episode{}, err
		}
		c[2].StopCleanly(b)
		if err := inSync(2, topic, name); err != nil {
			return background.Episode{}, err
		}
		if _, err := fillBacklog(b, c.Addr(), name); err != nil {
			return background.Episode{}, err
		}
		return background.Episode{
			Begin:   func() { c[2] = b.Launch(subject, c[2].Options) },
			Work:    func() error { return inSync(3, topic, name) },
			CleanUp: func() error { return b.Drop(c, name) },
		}, nil
	}, createLedByFirst(c, topic)
}

func createLedByFirst(c runner.Cluster, topic string) error {
	w, err := wire.Dial(c.Addr()) // the first broker is the controller, because it started first
	if err != nil {
		return err
	}
	defer w.Close()
	answer, err := w.Ask(&kmsg.CreateTopicsRequest{TimeoutMillis: int32(timeout.Response.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
	}}})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(answer.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return c.UntilLed(topic)
}

// BackgroundScenario measures the p99 of a produce at a quiet broker, and during each chore.
func BackgroundScenario(b *runner.Bench) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2)) // each crowd keeps one while it waits
	all := runner.Selected(b.Scale, chores())
	for i, c := range all {
		b.Progress.At(i, len(all), c.Name)
		if err := background.MeasureCell(b, c); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	return nil
}
