package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// peerStartLimit is the time limit for the start of a peer.
const peerStartLimit = 3 * time.Minute

type rabbit struct {
	*harness.Process
	url string
}

// startRabbitMQ starts RabbitMQ with its default settings. It and its epmd listen only on the loopback interface.
func startRabbitMQ(b *bench) *rabbit {
	b.progress.say("starting " + rabbitMQ)
	bin, dir := filepath.Join(harness.Fetch(b, "rabbitmq"), "bin"), b.TempDir()
	port, epmdPort := harness.FreePort(b), fmt.Sprint(harness.FreePort(b))
	// Otherwise Erlang starts an epmd that outlives the benchmark.
	epmd := harness.StartProcess(b, "epmd", exec.Command(filepath.Join(bin, "epmd"), "-d", "-address", "127.0.0.1", "-port", epmdPort))
	epmd.WaitFor("epmd running", peerStartLimit)
	config := writeFile(b, dir, "rabbitmq.conf", fmt.Sprintf("listeners.tcp.1 = 127.0.0.1:%d\nlog.console = true\nlog.file = false\n", port))
	cmd := exec.Command(filepath.Join(bin, "rabbitmq-server"))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "HOME="+dir,
		"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT="+epmdPort, "ERL_FLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_NODENAME=bench@localhost", fmt.Sprint("RABBITMQ_DIST_PORT=", harness.FreePort(b)), "RABBITMQ_CONFIG_FILE="+config,
		"RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir, "RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(dir, "plugins"),
		"RABBITMQ_SERVER_START_ARGS=-syslog protocol {rfc3164,udp,[{ip,{127,0,0,1}}]}", // it opens this socket during the start
		"RUNNING_UNDER_SYSTEMD=true", // the script then becomes the server, so the process id is the server's
	)
	r := &rabbit{harness.StartProcess(b, rabbitMQ, cmd), fmt.Sprintf("amqp://guest:guest@127.0.0.1:%d/", port)}
	r.WaitFor("Server startup complete", peerStartLimit)
	return r
}

func writeFile(b *bench, dir, name, content string) string {
	file := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
		b.Fatal(err)
	}
	return file
}

func (r *rabbit) withChannel(do func(*amqp.Channel) error) error {
	conn, err := amqp.Dial(r.url)
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	return do(ch)
}

// route measures one turn with a new topic exchange, and a durable classic queue for each target.
func (r *rabbit) route(exchange string, l relayLoad, values [][]byte) (Values, error) {
	queue := func(i int) string { return fmt.Sprintf("%s-%d", exchange, i) }
	err := r.withChannel(func(ch *amqp.Channel) error {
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
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	cpu, err := spent([]int{r.Pid()}, func() error {
		return together(l.targets+1, func(i int) error {
			err := r.withChannel(func(ch *amqp.Channel) error {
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
	return l.values(cpu), r.withChannel(func(ch *amqp.Channel) (err error) {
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
			batch = append(batch, message(values, number, 0))
		}
		if err := publishConfirmed(ctx, ch, exchange, routingKey, batch); err != nil {
			return err
		}
	}
	return nil
}

// publishConfirmed sends persistent messages and waits for their confirms.
func publishConfirmed(ctx context.Context, ch *amqp.Channel, exchange, key string, batch [][]byte) error {
	var confirms []*amqp.DeferredConfirmation
	for _, body := range batch {
		c, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
		if err != nil {
			return err
		}
		confirms = append(confirms, c)
	}
	for _, c := range confirms {
		if ok, err := c.WaitContext(ctx); !ok {
			return errors.Join(errors.New("a message was not confirmed"), err)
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
