package single

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// activePartitions and activeRate describe the load in someActive.
const (
	activePartitions = 10
	activeRate       = 10 // records a second in each partition
)

func noClient(string, setup.ManyPartitions) (func() error, error) {
	return func() error { return nil }, nil
}

type fetchCounter struct{ n atomic.Int64 }

func (c *fetchCounter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.Fetch.Int16() && err == nil {
		c.n.Add(1)
	}
}

// consumerOfAll starts one consumer that waits for records in all partitions. Each fetch waits
// up to half a second, like a Java consumer's.
func consumerOfAll(addr string, many setup.ManyPartitions) (func() error, error) {
	offsets := map[string]map[int32]kgo.Offset{}
	for _, topic := range many.Topics {
		offsets[topic] = map[int32]kgo.Offset{}
		for p := range many.Each {
			offsets[topic][int32(p)] = kgo.NewOffset().At(0)
		}
	}
	counter := &fetchCounter{}
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumePartitions(offsets), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.WithHooks(counter))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			if err := client.PollFetches(ctx).Err(); err != nil && ctx.Err() == nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	stop := func() error {
		cancel()
		err := <-ended
		client.Close()
		return err
	}
	// The first fetches open the session.
	if !poll.Within(time.Minute).Reaches(func() bool { return counter.n.Load() >= 4 }) {
		return nil, fmt.Errorf("a consumer of %d partitions got %d responses within 60 s; %v", many.Each*len(many.Topics), counter.n.Load(), stop())
	}
	return stop, nil
}

// consumerOfActive starts a producer for a few partitions, and a consumer that waits for all
// partitions.
func consumerOfActive(addr string, many setup.ManyPartitions) (func() error, error) {
	stopConsumer, err := consumerOfAll(addr, many)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(many.Topics[0]),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return nil, errors.Join(err, stopConsumer())
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ticker := time.NewTicker(time.Second / (activePartitions * activeRate))
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				ended <- client.Flush(context.Background())
				return
			case <-ticker.C:
				client.Produce(context.Background(),
					&kgo.Record{Partition: int32(i % min(activePartitions, many.Each)), Value: []byte("active")}, nil)
			}
		}
	}()
	return func() error {
		cancel()
		err := <-ended
		client.Close()
		return errors.Join(err, stopConsumer())
	}, nil
}
