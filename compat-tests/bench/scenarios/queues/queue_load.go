package queues

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	queueWorkers    = 8
	queueSenders    = 8
	queuePartitions = 3
	// queueWindow is the number of batches by which senders may be ahead of workers, beyond the backlog.
	queueWindow = 8
	// workerWait is how long a worker waits for messages before it asks again. It is the default of Kafka's clients.
	workerWait = 500 * time.Millisecond
)

// queueLoad describes messages that are produced, delivered and acknowledged.
type queueLoad struct {
	messages int // in a turn
	batch    int // messages that are sent together, and acknowledged together
	backlog  int // messages that wait in the queue during the whole turn; only for single messages
	rate     int // messages a second; 0 means as fast as possible
}

// queueClients are the senders and workers of one queue in one product. One goroutine at a time uses each of them.
type queueClients interface {
	// send sends a batch and waits until the broker has it. Products without partitions ignore the partition.
	send(ctx context.Context, sender int, partition int32, values [][]byte) error
	// work waits up to workerWait for a batch, passes each message to handle, and acknowledges the batch.
	work(worker int, handle func(partition int32, value []byte) error) error
	// rest sends the acknowledgements that a worker has kept for its next request.
	rest(worker int) error
	// waiting returns the number of messages that are not acknowledged, as the broker counts them. It is the last
	// use of the workers.
	waiting() (int, error)
	// close disconnects and deletes the queue.
	close() error
}

// slot allows a sender to send one batch.
type slot struct {
	partition int32
	due       time.Duration // since the queue was opened; only at a fixed rate
}

// queue drives a load through the clients of a queue, and checks that each message is delivered once.
//
// Each delivered batch lets a sender send a new one to the same partition. With a backlog, each sent message also
// lets a worker take one. So the backlog of each partition stays the same.
type queue struct {
	queueClients
	load    queueLoad
	pids    []int
	payload [][]byte
	opened  time.Time
	spare   int64 // as in the scale
	slack   int   // by how many messages the broker's count of waiting messages may be wrong

	slots chan slot
	stock chan struct{} // with a backlog: one for each message that a worker may take
	sent  atomic.Int64

	mu        sync.Mutex
	seen      []bool // by the number of the message
	delivered int
	partial   [queuePartitions]int // delivered messages that are not a whole batch yet
	goal      int                  // the turn ends when so many are delivered
	reached   chan struct{}
	latencies []float64 // of this turn, in ms
}

// newQueue fills a queue with the backlog of the load. It closes the clients if it fails.
func newQueue(b *runner.Bench, clients queueClients, l queueLoad, pids ...int) (*queue, error) {
	q := &queue{
		queueClients: clients, load: l, pids: pids, payload: b.Payload.Values(payload.MessageBytes), opened: time.Now(), spare: b.Scale.Spare,
		slots: make(chan slot, l.messages+4*queueWindow), stock: make(chan struct{}, l.messages+4*queueWindow),
	}
	for i := range queueWindow {
		if l.rate == 0 {
			q.slots <- slot{partition: int32(i % queuePartitions)}
		}
		q.stock <- struct{}{}
	}
	// The workers never get further than this. The messages behind it go in batches, which fills the queue sooner.
	reachable := min(l.backlog, 25*l.messages)
	if err := errors.Join(q.fill(reachable, 1), q.fill(l.backlog-reachable, payload.MessagesInBatch)); err != nil {
		return nil, errors.Join(fmt.Errorf("fill the queue: %w", err), clients.close())
	}
	return q, nil
}

func (q *queue) fill(messages, batch int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	return parallel.Run(queueSenders, func(sender int) error {
		for i := sender; i*batch < messages; i += queueSenders {
			if err := q.sendNext(ctx, sender, slot{partition: int32(i % queuePartitions)}, min(batch, messages-i*batch)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (q *queue) sendNext(ctx context.Context, sender int, s slot, n int) error {
	first := int(q.sent.Add(int64(n))) - n
	values := make([][]byte, n)
	for i := range values {
		values[i] = payload.Message(q.payload, first+i, int64(s.due))
	}
	return q.send(ctx, sender, s.partition, values)
}

func (q *queue) turn() (results.Values, error) {
	written := int64(q.load.messages) * payload.MessageBytes
	release, err := noise.BackFreeMemory(2*written + min(q.spare, 50*written))
	if err != nil {
		return nil, err
	}
	defer release()
	if q.load.rate > 0 {
		defer noise.HoldGarbage()()
	}
	q.goal, q.reached, q.latencies = q.goal+q.load.messages, make(chan struct{}), nil
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	working, stopWorkers := context.WithCancelCause(ctx)
	defer stopWorkers(nil)
	stopped := make(chan error, 1)
	// The time ends with the last delivery. Then most workers still wait for a message.
	cpu, err := process.Spent(q.pids, func() error {
		go func() { stopped <- q.runWorkers(working, stopWorkers) }()
		if err := q.runSenders(working); err != nil {
			return err
		}
		select {
		case <-q.reached:
			return nil
		case <-working.Done():
			return context.Cause(working)
		}
	})
	stopWorkers(nil)
	if failed := <-stopped; failed != nil {
		return nil, failed
	}
	if err != nil {
		return nil, fmt.Errorf("%d messages were not delivered: %w", q.goal-q.delivered, err)
	}
	values := results.Values{results.CPUPer100k: cpu.Seconds() * 1e5 / float64(q.load.messages)}
	if q.load.rate > 0 {
		slices.Sort(q.latencies)
		values[results.P50], values[results.P99] = results.Percentile(q.latencies, 0.5), results.Percentile(q.latencies, 0.99)
	}
	return values, nil
}

func (q *queue) runSenders(ctx context.Context) error {
	if q.load.rate > 0 {
		go q.pace(ctx)
	}
	var batches atomic.Int64
	return parallel.Run(queueSenders, func(sender int) error {
		for int(batches.Add(1))*q.load.batch <= q.load.messages {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case s := <-q.slots:
				if err := q.sendNext(ctx, sender, s, q.load.batch); err != nil {
					return err
				}
			}
			if q.load.backlog > 0 {
				q.stock <- struct{}{}
			}
		}
		return nil
	})
}

// pace makes the slots of a turn at a fixed rate, whether or not earlier messages have arrived.
func (q *queue) pace(ctx context.Context) {
	exact := noise.ExactTimer()
	defer exact.Stop()
	begin := time.Since(q.opened) + 20*time.Millisecond // the workers wait by then
	for i := 0; i < q.load.messages && ctx.Err() == nil; i++ {
		due := begin + time.Duration(i)*time.Second/time.Duration(q.load.rate)
		exact.Sleep(due - time.Since(q.opened))
		q.slots <- slot{int32(i % queuePartitions), due}
	}
}

// runWorkers lets all workers work until the context ends. It calls fail at the first error.
func (q *queue) runWorkers(ctx context.Context, fail func(error)) error {
	return parallel.Run(queueWorkers, func(worker int) error {
		err := q.runWorker(ctx, worker)
		if err != nil {
			fail(err)
		}
		return err
	})
}

func (q *queue) runWorker(ctx context.Context, worker int) error {
	for ctx.Err() == nil {
		if q.load.backlog > 0 {
			select {
			case <-q.stock:
			case <-ctx.Done():
				return q.rest(worker)
			}
		}
		got := false
		err := q.work(worker, func(partition int32, value []byte) error {
			got = true
			return q.handle(partition, value)
		})
		if err != nil {
			return err
		}
		if q.load.backlog > 0 && !got {
			q.stock <- struct{}{}
		}
	}
	return q.rest(worker)
}

func (q *queue) handle(partition int32, value []byte) error {
	now := time.Since(q.opened)
	if len(value) != payload.MessageBytes {
		return fmt.Errorf("a message has %d bytes, want %d", len(value), payload.MessageBytes)
	}
	number, due := binary.BigEndian.Uint64(value), time.Duration(binary.BigEndian.Uint64(value[8:]))
	if number >= uint64(q.sent.Load()) {
		return fmt.Errorf("message %d was not sent", number)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for uint64(len(q.seen)) <= number {
		q.seen = append(q.seen, false)
	}
	if q.seen[number] {
		return fmt.Errorf("message %d was delivered twice", number)
	}
	q.seen[number] = true
	if q.delivered++; q.delivered == q.goal {
		close(q.reached)
	}
	if q.load.rate > 0 {
		q.latencies = append(q.latencies, (now-due).Seconds()*1e3)
	} else if q.partial[partition]++; q.partial[partition] == q.load.batch {
		q.partial[partition] = 0
		q.slots <- slot{partition: partition}
	}
	return nil
}

// close checks that the broker has stored all acknowledgements, and deletes the queue.
func (q *queue) close() error {
	want := int(q.sent.Load()) - q.delivered
	var has int
	var err error
	ended := poll.Within(10 * time.Second).Every(50 * time.Millisecond).Reaches(func() bool {
		has, err = q.waiting()
		return err != nil || has >= want-q.slack && has <= want+q.slack
	})
	if !ended {
		err = fmt.Errorf("the broker has %d messages that are not acknowledged, want %d", has, want)
	}
	return errors.Join(err, q.queueClients.close())
}
