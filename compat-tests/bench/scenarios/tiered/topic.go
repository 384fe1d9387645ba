package tiered

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const tieredRecord = 1 << 10

// tieredTopic is a topic whose segments go to the store on demand, so that each step can be measured alone.
type tieredTopic struct {
	crowd.Topic          // its ends are those of the rolled segments
	rolled      []string // their files
}

// inPartition sends all records to one partition.
type inPartition int32

func (p inPartition) OnProduceRecordBuffered(r *kgo.Record) { r.Partition = int32(p) }

// fillTiered creates a topic that is not tiered yet, with this many rolled segments in each partition.
func fillTiered(b *runner.Bench, c runner.Cluster, partitions, segments int, bytes int64) (t *tieredTopic, err error) {
	name, each := b.Topic(), bytes/int64(partitions)
	segment := each / int64(segments)
	if err := setup.CreateTopicWith(c.Addr(), partitions, name, map[string]string{"segment.bytes": fmt.Sprint(segment)}); err != nil {
		return nil, err
	}
	t = &tieredTopic{}
	if t.Topic, err = crowd.DescribeTopic(c.Addr(), name, partitions); err != nil {
		return nil, err
	}
	l := workload.Records{Record: tieredRecord, Batch: int(min(256<<10, segment/16)), Codec: "none", Acks: "all", Bytes: each + tieredRecord}
	for p := range partitions {
		if _, err := workload.Produce(c.Addr(), name, l, b.Payload.Values(l.Record), kgo.WithHooks(inPartition(p))); err != nil {
			return nil, err
		}
		files, err := filepath.Glob(filepath.Join(c[0].Options.Dirs[0], fmt.Sprintf("%s-%d", name, p), "*.log"))
		if len(files) < 2 {
			return nil, errors.Join(fmt.Errorf("%s-%d has no rolled segment", name, p), err)
		}
		active := len(files) - 1
		t.rolled = append(t.rolled, files[:active]...)
		if t.Ends[p], err = strconv.ParseInt(strings.TrimSuffix(filepath.Base(files[active]), ".log"), 10, 64); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// fillRemote is fillTiered for a topic whose rolled segments are only in the store.
func fillRemote(b *runner.Bench, c runner.Cluster, partitions, segments int, bytes int64) (*tieredTopic, error) {
	t, err := fillTiered(b, c, partitions, segments, bytes)
	if err != nil {
		return nil, err
	}
	if err := t.upload(); err != nil {
		return nil, err
	}
	return t, t.dropLocal()
}

// bytes returns the size of the values in the rolled segments.
func (t *tieredTopic) bytes() (n int64) {
	for _, end := range t.Ends {
		n += end * tieredRecord
	}
	return n
}

// upload switches on tiered storage, and waits until the rolled segments are uploaded.
func (t *tieredTopic) upload() error {
	if err := setup.SetTopicConfig(t.Addr, t.Name, "remote.storage.enable", "true"); err != nil {
		return err
	}
	w, err := wire.Dial(t.Addr)
	if err != nil {
		return err
	}
	defer w.Close()
	const latestTiered = -5
	partition := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: latestTiered}}
	request := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: partition}}}
	deadline := time.Now().Add(timeout.Load)
	for p, end := range t.Ends {
		partition[0].Partition = int32(p)
		var uploaded kmsg.ListOffsetsResponseTopicPartition
		// The pauses are long, because the broker's time for these requests is counted.
		isUploaded := poll.Within(time.Until(deadline)).Every(100 * time.Millisecond).Reaches(func() bool {
			var response kmsg.Response
			if response, err = w.Ask(request); err != nil {
				return true
			}
			uploaded = response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
			return uploaded.Offset >= end-1
		})
		if err != nil {
			return err
		}
		if !isUploaded {
			return fmt.Errorf("%s-%d is not uploaded after %v: offset %d, error code %d", t.Name, p, timeout.Load, uploaded.Offset,
				uploaded.ErrorCode)
		}
	}
	return nil
}

// dropLocal waits until the broker has deleted the files of the uploaded segments.
func (t *tieredTopic) dropLocal() error {
	if err := setup.SetTopicConfig(t.Addr, t.Name, "local.retention.bytes", "1"); err != nil {
		return err
	}
	for _, file := range t.rolled {
		if err := runner.UntilGone(file + "*"); err != nil {
			return err
		}
	}
	return nil
}

// skim fetches the rolled segments of the first partition.
func (t *tieredTopic) skim() error { return crowd.Skim(t.Topic, t.Ends[0]) }

// consume reads the rolled segments of all partitions with a default consumer. Each offset must come once, in order.
func (t *tieredTopic) consume() (results.Values, error) {
	begin := time.Now()
	client, err := kgo.NewClient(kgo.SeedBrokers(t.Addr), kgo.ConsumeTopics(t.Name))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	next, all, half := make([]int64, len(t.Ends)), t.bytes(), begin
	for got := int64(0); got < all; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("consume %s: %w", t.Name, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] {
				return nil, fmt.Errorf("%s-%d has offset %d instead of %d", t.Name, r.Partition, r.Offset, next[r.Partition])
			}
			if next[r.Partition]++; r.Offset < t.Ends[r.Partition] {
				got += int64(len(r.Value))
			}
		}
		if got <= all/2 {
			half = time.Now()
		}
	}
	return results.Values{results.Rate: float64(all) / 1e6 / time.Since(begin).Seconds(),
		lateRate: float64(all) / 2e6 / time.Since(half).Seconds()}, nil
}
