package queues

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rabbitmq"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// rabbitQueue is a durable queue of RabbitMQ with persistent messages. Each sender and worker has a connection.
type rabbitQueue struct {
	broker      *rabbitmq.Server
	name        string
	batch       int
	connections []*amqp.Connection
	senders     []*amqp.Channel
	deliveries  []<-chan amqp.Delivery // by worker
}

// rabbitSubjects starts RabbitMQ and returns both of its kinds of queues.
func rabbitSubjects(b *runner.Bench) []queueSubject {
	r := rabbitmq.Start(b)
	subject := func(name, kind string) queueSubject {
		return queueSubject{name, func(l queueLoad) (*queue, error) {
			q := &rabbitQueue{broker: r, name: b.Topic(), batch: l.batch}
			if err := q.open(kind); err != nil {
				return nil, errors.Join(err, q.close())
			}
			return newQueue(b, q, l, r.Pid())
		}, 5}
	}
	return []queueSubject{subject(results.RabbitClassic, amqp.QueueTypeClassic), subject(results.RabbitQuorum, amqp.QueueTypeQuorum)}
}

func (q *rabbitQueue) open(kind string) error {
	err := q.broker.WithChannel(func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(q.name, true, false, false, false, amqp.Table{amqp.QueueTypeArg: kind})
		return err
	})
	if err != nil {
		return err
	}
	for range queueSenders {
		ch, err := q.connect()
		if err != nil {
			return err
		}
		if err := ch.Confirm(false); err != nil {
			return err
		}
		q.senders = append(q.senders, ch)
	}
	for range queueWorkers {
		ch, err := q.connect()
		if err != nil {
			return err
		}
		if err := ch.Qos(q.batch, 0, false); err != nil {
			return err
		}
		deliveries, err := ch.Consume(q.name, "", false, false, false, false, nil)
		if err != nil {
			return err
		}
		q.deliveries = append(q.deliveries, deliveries)
	}
	return nil
}

func (q *rabbitQueue) connect() (*amqp.Channel, error) {
	conn, err := amqp.Dial(q.broker.URL)
	if err != nil {
		return nil, err
	}
	q.connections = append(q.connections, conn)
	return conn.Channel()
}

func (q *rabbitQueue) send(ctx context.Context, sender int, _ int32, values [][]byte) error {
	return rabbitmq.PublishConfirmed(ctx, q.senders[sender], "", q.name, values)
}

// work acknowledges a batch when it is complete, or when no more messages come.
func (q *rabbitQueue) work(worker int, handle func(int32, []byte) error) error {
	const gap = 20 * time.Millisecond
	wait := time.NewTimer(workerWait)
	defer wait.Stop()
	var last amqp.Delivery
	for got := 0; got < q.batch; got++ {
		select {
		case d, open := <-q.deliveries[worker]:
			if !open {
				return fmt.Errorf("the broker has closed a consumer of %s", q.name)
			}
			if err := handle(0, d.Body); err != nil {
				return err
			}
			last = d
			wait.Reset(gap)
		case <-wait.C:
			if got == 0 {
				return nil
			}
			return last.Ack(true)
		}
	}
	return last.Ack(q.batch > 1)
}

func (q *rabbitQueue) rest(int) error { return nil }

// waiting disconnects the workers, so that the messages which they have not handled are ready again.
func (q *rabbitQueue) waiting() (n int, err error) {
	if err := q.disconnect(); err != nil {
		return 0, err
	}
	err = q.broker.WithChannel(func(ch *amqp.Channel) error {
		state, err := ch.QueueDeclarePassive(q.name, true, false, false, false, nil)
		n = state.Messages
		return err
	})
	return n, err
}

func (q *rabbitQueue) disconnect() (err error) {
	for _, conn := range q.connections {
		err = errors.Join(err, conn.Close())
	}
	q.connections = nil
	return err
}

func (q *rabbitQueue) close() error {
	return errors.Join(q.disconnect(), q.broker.WithChannel(func(ch *amqp.Channel) error {
		_, err := ch.QueueDelete(q.name, false, false, false)
		return err
	}))
}
