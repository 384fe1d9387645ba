package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

const (
	loadTopic      = "load"
	loadPartitions = 12
)

// traffic produces to loadTopic until verify ends it.
type traffic struct {
	t         *testing.T
	reader    []kgo.Opt
	producers []*load.Producer
	stop      func()
}

func newClient(t *testing.T, opts []kgo.Opt, more ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(more, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// startTraffic creates the topic, and starts a producer for each way to the brokers.
func startTraffic(r *release, ways ...[]kgo.Opt) *traffic {
	r.gracchus("topic", "create", loadTopic, "--partitions", fmt.Sprint(loadPartitions))
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	tr := &traffic{t: r.t, reader: ways[0], stop: func() { cancel(); running.Wait() }}
	for i, opts := range ways {
		producer := load.New(newClient(r.t, opts, kgo.RecordPartitioner(kgo.ManualPartitioner())), i, loadTopic, loadPartitions)
		producer.Pause = 2 * time.Millisecond
		tr.producers = append(tr.producers, producer)
		running.Go(func() { producer.Run(ctx) })
	}
	return tr
}

// step runs a part of a test. Afterwards, each producer must get new acknowledgements.
func (tr *traffic) step(name string, action func()) {
	tr.t.Helper()
	began := time.Now()
	action()
	for i := range tr.producers {
		one := tr.producers[i : i+1]
		want := load.Acknowledged(one) + 10*loadPartitions
		poller.UntilNil(tr.t, "the producers go on", func() error {
			if load.Acknowledged(one) < want {
				return fmt.Errorf("%s: producer %d gets no acknowledgements", name, i)
			}
			return nil
		})
	}
	tr.t.Logf("%s: %v, %d records so far", name, time.Since(began).Round(time.Second), load.Acknowledged(tr.producers))
}

// verify checks that each acknowledged record is there once, in order and at its offset.
func (tr *traffic) verify() {
	tr.t.Helper()
	tr.stop()
	ctx, cancel := context.WithTimeout(tr.t.Context(), patience)
	defer cancel()
	client := newClient(tr.t, tr.reader, kgo.ConsumeTopics(loadTopic))
	var ends kadm.ListedOffsets
	poller.UntilNil(tr.t, "all partitions have end offsets", func() (err error) {
		if ends, err = kadm.NewClient(client).ListEndOffsets(ctx, loadTopic); err != nil {
			return err
		}
		return ends.Error()
	})
	partitions := make([][]*kgo.Record, loadPartitions)
	ends.Each(func(end kadm.ListedOffset) {
		for int64(len(partitions[end.Partition])) < end.Offset {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				tr.t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) { partitions[r.Partition] = append(partitions[r.Partition], r) })
		}
	})
	load.Check(tr.t, tr.producers, partitions)
}
