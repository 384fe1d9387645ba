package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	coldBacklog = "a backlog is read from the disk"
	compacting  = "a topic is compacted"
	catchingUp  = "a broker catches up"
)

// chore is background work of a broker.
type chore struct {
	name     string
	kind     Kind
	inMemory bool // for the reason at moveLatencyScenario
	rounds   int  // at least
	onlyOurs bool // the other brokers have no such work
	// start starts the brokers of a subject. It creates the topic of the foreground, which the first broker leads.
	start func(b *bench, subject, topic string) (nextEpisode, error)
}

func (c chore) String() string { return c.name }

// episode is a chore that is ready to be done once. Only work is measured.
type episode struct {
	begin         func() // runs before work, while the producers send already; may be nil
	work, cleanUp func() error
}

type nextEpisode func() (episode, error)

func chores() []chore {
	return []chore{
		{name: coldBacklog, start: startColdReads}, {name: compacting, start: startCompactions},
		{name: catchingUp, kind: rareEvent, inMemory: true, start: startCatchUps},
		{name: scrubbing, onlyOurs: true, start: startScrubs},
	}
}

func fillBacklog(b *bench, addr, topic string, more ...kgo.Opt) (records int64, err error) {
	l := load{record: 1 << 10, batch: 256 << 10, codec: "none", acks: "all", bytes: b.scale.backlog}
	_, err = produce(addr, topic, l, b.payload.values(l.record), more...)
	return l.bytes / int64(l.record), err
}

// segmentsOf returns the log files of a topic's first partition, oldest first.
func (c cluster) segmentsOf(topic string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(c[0].Options.Dirs[0], topic+"-0", "*.log"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no segments", topic)
	}
	return files, err
}

// startColdReads lets a consumer read a topic that is not in the page cache.
func startColdReads(b *bench, subject, topic string) (nextEpisode, error) {
	c, name := cluster{b.start(subject)}, b.topic()
	if err := createTopics(c.addr(), 1, topic, name); err != nil {
		return nil, err
	}
	records, err := fillBacklog(b, c.addr(), name)
	if err != nil {
		return nil, err
	}
	backlog, err := describeCrowdTopic(c.addr(), name, 1)
	return func() (episode, error) {
		segments, err := c.segmentsOf(name)
		for _, segment := range segments {
			err = errors.Join(err, evict(segment))
		}
		return episode{work: func() error { return skim(backlog, records) }, cleanUp: func() error { return nil }}, err
	}, err
}

func evict(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
}

// skim fetches the first partition of a topic up to an offset, 1 MiB at a time. It looks only at the headers of
// the batches.
func skim(topic crowdTopic, end int64) error {
	w, err := dial(topic.addr)
	if err != nil {
		return err
	}
	defer w.close()
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: topic.id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	request.MinBytes, request.MaxWaitMillis = 1, 500
	deadline := time.Now().Add(loadLimit)
	next := &request.Topics[0].Partitions[0]
	for next.PartitionMaxBytes = defaultFetch; next.FetchOffset < end; {
		answer, err := w.ask(request)
		if err != nil {
			return err
		}
		var batches int64
		for _, t := range answer.(*kmsg.FetchResponse).Topics {
			batches, err = countBatches(t.Partitions[0].RecordBatches, &next.FetchOffset)
			err = errors.Join(err, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
		}
		if err != nil || batches == 0 && time.Now().After(deadline) { // a fetch of remote records can be empty
			return errors.Join(fmt.Errorf("a fetch of %s at offset %d got nothing", topic.name, next.FetchOffset), err)
		}
	}
	return nil
}

// keyTwice gives each two records in a row the same key.
type keyTwice struct{ records int64 }

func (k *keyTwice) OnProduceRecordBuffered(r *kgo.Record) {
	r.Key = strconv.AppendInt(nil, k.records/2, 10)
	k.records++
}

// startCompactions lets the cleaner remove every second record of a topic.
func startCompactions(b *bench, subject, topic string) (nextEpisode, error) {
	c := cluster{b.start(subject, "log.cleaner.backoff.ms=20")}
	return func() (episode, error) {
		name := b.topic()
		if err := createTopicWith(c.addr(), 1, name, map[string]string{"segment.bytes": fmt.Sprint(max(1<<20, b.scale.backlog/10))}); err != nil {
			return episode{}, err
		}
		if _, err := fillBacklog(b, c.addr(), name, kgo.WithHooks(&keyTwice{})); err != nil {
			return episode{}, err
		}
		segments, err := c.segmentsOf(name)
		if err != nil {
			return episode{}, err
		}
		last := segments[max(0, len(segments)-2)] // the active one is not compacted
		before, err := os.Stat(last)
		return episode{
			work:    func() error { return compact(c.addr(), name, last, before.Size()) },
			cleanUp: func() error { return b.drop(c, name) },
		}, errors.Join(err, writeBack(b))
	}, createTopics(c.addr(), 1, topic)
}

// compact turns on the compaction of a topic, and waits until a segment has lost its size or its name.
func compact(addr, topic, segment string, size int64) error {
	if err := setTopicConfig(addr, topic, "cleanup.policy", "compact"); err != nil {
		return err
	}
	compacted := poll.Within(loadLimit).Reaches(func() bool {
		now, err := os.Stat(segment)
		return errors.Is(err, os.ErrNotExist) || err == nil && now.Size() < size
	})
	if compacted {
		return nil
	}
	return fmt.Errorf("%s is not compacted after %v", segment, loadLimit)
}

// startCatchUps lets the third broker replicate what the others got while it was stopped. It also follows the partition of the
// foreground.
func startCatchUps(b *bench, subject, topic string) (nextEpisode, error) {
	c, err := b.startClusterAt(harness.ZooKeeper(b), subject, 1)
	if err != nil {
		return nil, err
	}
	inSync := func(n int, topics ...string) error {
		return c[:1].untilAll(settleLimit, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == n })
	}
	return func() (episode, error) {
		name := b.topic()
		if err := c.createLedByFirst(name); err != nil {
			return episode{}, err
		}
		c[2].StopCleanly(b)
		if err := inSync(2, topic, name); err != nil {
			return episode{}, err
		}
		if _, err := fillBacklog(b, c.addr(), name); err != nil {
			return episode{}, err
		}
		return episode{
			begin:   func() { c[2] = b.launch(subject, c[2].Options) },
			work:    func() error { return inSync(3, topic, name) },
			cleanUp: func() error { return b.drop(c, name) },
		}, nil
	}, c.createLedByFirst(topic)
}

func (c cluster) createLedByFirst(topic string) error {
	w, err := dial(c.addr()) // the first broker is the controller, because it started first
	if err != nil {
		return err
	}
	defer w.close()
	answer, err := w.ask(&kmsg.CreateTopicsRequest{TimeoutMillis: int32(answerLimit.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
	}}})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(answer.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return c.untilLed(topic)
}
