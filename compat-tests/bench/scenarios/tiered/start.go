package tiered

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const untilLoaded = "s until the segments are loaded"

// metadataPartitions is the default for __remote_log_metadata.
const metadataPartitions = 50

// measureUntiered measures the memory of an idle broker without tiered storage. It is meant for --against.
func measureUntiered(b *runner.Bench, _ *store) error {
	var turns []runner.Turn
	for _, subject := range b.Builds() {
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			c := runner.Cluster{b.Start(subject)}
			defer c.Destroy()
			time.Sleep(b.Scale.Idle / 4)
			return runner.MemoryNow(c)
		}})
	}
	rounds, err := b.Rounds(untieredCell, b.Scale.Starts, turns)
	b.Add(results.Cell{Name: untieredCell, Rounds: rounds})
	return err
}

// measureRemoteStart measures the start of Gracchus, until it reports all remote segments.
func measureRemoteStart(b *runner.Bench, s *store, cell string, segments int) error {
	var turns []runner.Turn
	for _, subject := range b.Builds() {
		first, topic := b.Start(subject, s.Properties()...), b.Topic()
		defer runner.Cluster{first}.Destroy()
		if err := inventSegments(first.Addr, topic, segments); err != nil {
			return err
		}
		first.StopCleanly(b)
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			begin := time.Now()
			c := runner.Cluster{b.Restart(subject, first.Options)}
			if err := untilListed(c.Addr(), topic, segments); err != nil {
				return nil, err
			}
			took := time.Since(begin)
			m, err := c.Memory()
			c.Stop(b)
			return results.Values{untilLoaded: took.Seconds(), results.Peak: float64(m.Peak) / 1e6}, err
		}})
	}
	if err := runner.WriteBack(b); err != nil {
		return err
	}
	rounds, err := b.Rounds(cell, b.Scale.TieredRounds, turns)
	b.Add(results.Cell{Name: cell, Rounds: rounds})
	return err
}

// inventSegments creates a tiered topic, and lists a remote segment for each of its records. The segments have no
// objects, because a start reads none.
func inventSegments(addr, name string, segments int) error {
	forEver := map[string]string{"retention.ms": "-1"}
	if err := errors.Join(setup.CreateTopics(addr, widePartitions, name),
		setup.CreateTopicWith(addr, metadataPartitions, remoteconfig.MetadataTopicName, forEver)); err != nil {
		return err
	}
	topic, err := crowd.DescribeTopic(addr, name, widePartitions)
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	sent, now := kgo.AbortingFirstErrPromise(client), time.Now().UnixMilli()
	for i := range segments {
		p := remote.Partition{TopicPartition: protocol.TopicPartition{Topic: name, Partition: int32(i % widePartitions)}, TopicID: topic.ID}
		offset := int64(i / widePartitions)
		s := &remote.Segment{Partition: &p, Start: offset, End: offset, MaxTimestamp: now, EventTimestamp: now,
			Epochs: []remote.Epoch{{Start: offset}}, Broker: 1, Size: 1 << 30}
		binary.BigEndian.PutUint64(s.ID[:], uint64(i+1))
		client.Produce(ctx, &kgo.Record{Topic: name, Partition: p.Partition}, sent.Promise())
		for _, r := range []remote.Record{remote.Added(s), remote.Updated(s, remote.CopyFinished, s.Broker, now)} {
			client.Produce(ctx, &kgo.Record{Topic: remoteconfig.MetadataTopicName,
				Partition: remote.MetadataPartition(p, metadataPartitions), Value: r.Encode()}, sent.Promise())
		}
	}
	if err := sent.Err(); err != nil {
		return err
	}
	return setup.SetTopicConfig(addr, name, remoteconfig.TopicEnable, "true")
}

// untilListed waits until a broker reports this many remote segments of a topic.
func untilListed(addr, topic string, segments int) error {
	w, err := wire.Dial(addr)
	if err != nil {
		return err
	}
	defer w.Close()
	send := func(_ context.Context, r kmsg.Request) (kmsg.Response, error) { return w.Ask(r) }
	return poll.Within(timeout.Response).Try(func() error {
		result := report.Ask[[]tierstatus.Partition](context.Background(), send, kmsg.ConfigResourceTypeTopic,
			tierstatus.ConfigName, topic)[topic]
		listed := 0
		for _, p := range result.Report {
			if !p.Loading {
				listed += int(p.RemoteSegments)
			}
		}
		if listed == segments {
			return nil
		}
		return errors.Join(fmt.Errorf("%s has %d remote segments after %v, want %d", topic, listed, timeout.Response, segments), result.Err)
	})
}
