// Package rabbitmq starts RabbitMQ, the peer of queues and relay topics.
package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

type Server struct {
	*harness.Process
	URL string
}

// Start starts RabbitMQ with its default settings. It and its epmd listen only on the loopback interface.
func Start(b *runner.Bench) *Server {
	b.Progress.Say("starting " + results.RabbitMQ)
	bin, dir := filepath.Join(harness.Fetch(b, "rabbitmq"), "bin"), b.TempDir()
	port, epmdPort := harness.FreePort(b), fmt.Sprint(harness.FreePort(b))
	// Otherwise Erlang starts an epmd that outlives the benchmark.
	epmd := harness.StartProcess(b, "epmd", exec.Command(filepath.Join(bin, "epmd"), "-d", "-address", "127.0.0.1", "-port", epmdPort))
	epmd.WaitFor("epmd running", timeout.PeerStart)
	config := runner.WriteFile(b, dir, "rabbitmq.conf", fmt.Sprintf("listeners.tcp.1 = 127.0.0.1:%d\nlog.console = true\nlog.file = false\n", port))
	cmd := exec.Command(filepath.Join(bin, "rabbitmq-server"))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "HOME="+dir,
		"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT="+epmdPort, "ERL_FLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_NODENAME=bench@localhost", fmt.Sprint("RABBITMQ_DIST_PORT=", harness.FreePort(b)), "RABBITMQ_CONFIG_FILE="+config,
		"RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir, "RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(dir, "plugins"),
		"RABBITMQ_SERVER_START_ARGS=-syslog protocol {rfc3164,udp,[{ip,{127,0,0,1}}]}", // it opens this socket during the start
		"RUNNING_UNDER_SYSTEMD=true", // the script then becomes the server, so the process id is the server's
	)
	r := &Server{harness.StartProcess(b, results.RabbitMQ, cmd), fmt.Sprintf("amqp://guest:guest@127.0.0.1:%d/", port)}
	r.WaitFor("Server startup complete", timeout.PeerStart)
	return r
}

func (r *Server) WithChannel(do func(*amqp.Channel) error) error {
	conn, err := amqp.Dial(r.URL)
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

// PublishConfirmed sends persistent messages and waits for their confirms.
func PublishConfirmed(ctx context.Context, ch *amqp.Channel, exchange, key string, batch [][]byte) error {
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
