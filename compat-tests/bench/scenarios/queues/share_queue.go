package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// shareQueue is a topic with a share group on one broker.
type shareQueue struct {
	topic, group string
	admin        *wire.Conn
	senders      []*kgo.Client
	workers      []*shareWorker
	stopBeating  func() error
	drop         func() error
}

// openShareQueue creates a topic, and lets workers join a new share group.
func openShareQueue(b *runner.Bench, c runner.Cluster, l queueLoad) (*queue, error) {
	s := &shareQueue{topic: b.Topic(), group: b.Group(), stopBeating: func() error { return nil }}
	s.drop = func() error { return b.Drop(c, s.topic) }
	if err := s.open(c, l.batch); err != nil {
		s.disconnect()
		return nil, err
	}
	q, err := newQueue(b, s, l, c[0].Pid())
	if err == nil && slices.Equal(c, b.Running[results.Kafka4]) {
		// Kafka's lag can stay wrong after several workers have acknowledged at the same time.
		q.slack = queueWorkers * l.batch
	}
	return q, err
}

func (s *shareQueue) open(c runner.Cluster, batch int) (err error) {
	if s.admin, err = wire.Dial(c.Addr()); err != nil {
		return err
	}
	// The setting comes before the topic. So the broker knows it when it knows the topic.
	if err := setGroupConfig(s.admin, s.group, "share.auto.offset.reset", "earliest"); err != nil {
		return err
	}
	if err := setup.CreateTopics(c.Addr(), queuePartitions, s.topic); err != nil {
		return err
	}
	if err := errors.Join(c.UntilLed(s.topic), setup.UntilCoordinated(c.Addr(), []string{s.group}, 0)); err != nil {
		return err
	}
	if err := s.connect(c.Addr(), batch); err != nil {
		return err
	}
	if err := s.join(); err != nil {
		return err
	}
	s.stopBeating = s.beat()
	return nil
}

func (s *shareQueue) connect(addr string, batch int) error {
	for range queueSenders {
		sender, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(s.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
		if err != nil {
			return err
		}
		s.senders = append(s.senders, sender)
	}
	for range queueWorkers {
		w, err := newShareWorker(addr, s.group, batch)
		if err != nil {
			return err
		}
		s.workers = append(s.workers, w)
	}
	return nil
}

func setGroupConfig(w *wire.Conn, group, name, value string) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	response, err := w.Ask(request)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode); err != nil {
		return fmt.Errorf("set %s of group %s: %w", name, group, err)
	}
	return nil
}

// join sends heartbeats until all workers have partitions of the same epoch, and each partition has a worker.
func (s *shareQueue) join() (err error) {
	ended := poll.Within(timeout.Load).Every(20 * time.Millisecond).Reaches(func() bool {
		assigned, settled := map[int32]bool{}, true
		for _, w := range s.workers {
			before := w.epoch
			if err = w.heartbeat(s.topic); err != nil {
				return true
			}
			settled = settled && w.epoch == before && w.epoch == s.workers[0].epoch && len(w.assigned.Partitions) > 0
			for _, p := range w.assigned.Partitions {
				assigned[p] = true
			}
		}
		return settled && len(assigned) == queuePartitions
	})
	if err != nil {
		return err
	}
	if !ended {
		return fmt.Errorf("the workers of group %s did not get their partitions within %v", s.group, timeout.Load)
	}
	for _, w := range s.workers {
		w.reads = w.assigned
	}
	return nil
}

// beat sends the workers' heartbeats, evenly spread over the interval that the broker asks for.
func (s *shareQueue) beat() (stop func() error) {
	return parallel.InBackground(func(ctx context.Context) error {
		for i := 0; ; i = (i + 1) % len(s.workers) {
			w := s.workers[i]
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(w.interval / queueWorkers):
			}
			if err := w.heartbeat(s.topic); err != nil {
				return err
			}
		}
	})
}

func (s *shareQueue) send(ctx context.Context, sender int, partition int32, values [][]byte) error {
	records := make([]*kgo.Record, len(values))
	for i, value := range values {
		records[i] = &kgo.Record{Partition: partition, Value: value}
	}
	return workload.SendBatch(ctx, s.senders[sender], records)
}

func (s *shareQueue) work(worker int, handle func(int32, []byte) error) error {
	return s.workers[worker].work(handle)
}

func (s *shareQueue) rest(worker int) error { return s.workers[worker].acknowledge() }

// waiting returns the group's lag.
func (s *shareQueue) waiting() (int, error) {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	request.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.group}}
	response, err := s.admin.Ask(request)
	if err != nil {
		return 0, err
	}
	group, lag := response.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0], 0
	err = kerr.ErrorForCode(group.ErrorCode)
	for _, t := range group.Topics {
		for _, p := range t.Partitions {
			lag, err = lag+int(p.Lag), errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return lag, err
}

func (s *shareQueue) close() error {
	err := s.stopBeating()
	for _, w := range s.workers {
		err = errors.Join(err, w.leave())
	}
	s.disconnect()
	return errors.Join(err, s.drop())
}

func (s *shareQueue) disconnect() {
	for _, w := range s.workers {
		wire.HangUp([]*wire.Conn{w.coordinator, w.leader})
	}
	for _, sender := range s.senders {
		sender.Close()
	}
	if s.admin != nil {
		wire.HangUp([]*wire.Conn{s.admin})
	}
}

// idleQueue passes some messages through a new queue, and leaves it empty until stop. Its workers wait for
// messages and send heartbeats. Silent workers keep their sessions but send nothing.
func idleQueue(b *runner.Bench, c runner.Cluster, silent bool) (stop func() error, err error) {
	q, err := openShareQueue(b, c, queueLoad{messages: 100, batch: 1})
	if err != nil {
		return nil, err
	}
	if _, err := q.turn(); err != nil {
		return nil, errors.Join(err, q.close())
	}
	if silent {
		return q.close, q.queueClients.(*shareQueue).stopBeating()
	}
	stopWorkers := parallel.InBackground(func(ctx context.Context) error { return q.runWorkers(ctx, func(error) {}) })
	return func() error { return errors.Join(stopWorkers(), q.close()) }, nil
}
