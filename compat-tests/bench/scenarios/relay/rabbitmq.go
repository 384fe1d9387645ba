package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/rabbitmq"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// routeInRabbit measures one turn with a new topic exchange, and a durable classic queue for each target.
func routeInRabbit(r *rabbitmq.Server, exchange string, l relayLoad, values [][]byte) (results.Values, error) {
	queue := func(i int) string { return fmt.Sprintf("%s-%d", exchange, i) }
	err := r.WithChannel(func(ch *amqp.Channel) error {
		err := ch.ExchangeDeclare(exchange, amqp.ExchangeTopic, true, false, false, false, nil)
		for i, pattern := range patterns[:l.targets] {
			_, declared := ch.QueueDeclare(queue(i), true, false, false, false, nil)
			err = errors.Join(err, declared, ch.QueueBind(queue(i), pattern, exchange, false, nil))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	cpu, err := process.Spent([]int{r.Pid()}, func() error {
		return parallel.Run(l.targets+1, func(i int) error {
			err := r.WithChannel(func(ch *amqp.Channel) error {
				if i < l.targets {
					return drainQueue(ctx, ch, queue(i), l)
				}
				return publish(ctx, ch, exchange, l, values)
			})
			if err != nil {
				cancel()
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return l.values(cpu), r.WithChannel(func(ch *amqp.Channel) (err error) {
		for i := range l.targets {
			_, deleted := ch.QueueDelete(queue(i), false, false, false)
			err = errors.Join(err, deleted)
		}
		return err
	})
}

// publish sends persistent messages, and waits for the confirms after each batch.
func publish(ctx context.Context, ch *amqp.Channel, exchange string, l relayLoad, values [][]byte) error {
	if err := ch.Confirm(false); err != nil {
		return err
	}
	for first := 0; first < l.messages; first += l.batch {
		var batch [][]byte
		for number := first; number < min(first+l.batch, l.messages); number++ {
			batch = append(batch, payload.Message(values, number, 0))
		}
		if err := rabbitmq.PublishConfirmed(ctx, ch, exchange, routingKey, batch); err != nil {
			return err
		}
	}
	return nil
}

// drainQueue consumes until each message has arrived. It acknowledges a batch at a time.
func drainQueue(ctx context.Context, ch *amqp.Channel, queue string, l relayLoad) error {
	if err := ch.Qos(10*l.batch, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for a := newArrivals(l.messages); a.missing > 0; {
		d, open := <-deliveries
		if !open {
			return fmt.Errorf("%s lacks %d messages", queue, a.missing)
		}
		if err := a.add(d.Body, time.Time{}); err != nil {
			return fmt.Errorf("%s: %w", queue, err)
		}
		if a.missing%l.batch == 0 {
			if err := d.Ack(true); err != nil {
				return err
			}
		}
	}
	return nil
}
