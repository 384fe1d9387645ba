package cluster

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// goReadersProgram is the environment variable that makes this test program run readers. Its value is the path of kcat.
const goReadersProgram = "CLUSTER_GO_READERS"

// runGoReaders is the program "go" of readers_test.go.
func runGoReaders(bootstrap, journal string) {
	file, err := os.OpenFile(journal, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	stops := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[0] == "stop" {
			stops[words[1]]()
			continue
		}
		r := goReader{
			reader:  reader{group: words[1], client: words[2], topics: strings.Split(words[3], ","), quick: words[4] == "true"},
			brokers: strings.Split(bootstrap, ","), journal: file,
		}
		ctx, stop := context.WithCancel(context.Background())
		stops[r.group] = stop
		go r.run(ctx)
	}
}

// goReader runs one reader in that program.
type goReader struct {
	reader
	brokers []string
	journal *os.File
}

// These are the times of a quick reader.
const (
	quickSession   = 3 * time.Second
	quickHeartbeat = 300 * time.Millisecond
	quickBackoff   = 200 * time.Millisecond
)

func (r goReader) say(words ...any) {
	if _, err := fmt.Fprintln(r.journal, r.group, strings.ReplaceAll(fmt.Sprintln(words...), "\n", " ")); err != nil {
		log.Fatal(err)
	}
}

func (r goReader) run(ctx context.Context) {
	var err error
	switch r.client {
	case "franz", "franz-queue":
		err = r.readWithFranz(ctx)
	case "sarama":
		err = r.readWithSarama(ctx, sarama.DefaultVersion)
	case "sarama-0.10":
		err = r.readWithSarama(ctx, sarama.V0_10_2_2)
	case "kcat":
		err = r.readWithKcat(ctx)
		// librdkafka doubles its fetch size after each response without a record for the application, as with an aborted
		// transaction. After ten of them, it reports this error at a gap. It then goes on, but kcat ends at any error.
		for r.quick && err != nil && strings.Contains(err.Error(), "might be too large to fetch") {
			err = r.readWithKcat(ctx)
		}
	case "kcat-0.9":
		err = r.readWithKcat(ctx, "api.version.request=false", "broker.version.fallback=0.9.0")
	case "kafka-go":
		err = r.readWithKafkaGo(ctx)
	}
	if err != nil {
		r.say("failed", err)
		return
	}
	r.say("closed")
}

func (r goReader) readWithFranz(ctx context.Context) error {
	opts := []kgo.Opt{kgo.SeedBrokers(r.brokers...), kgo.ConsumeTopics(r.topics...)}
	if r.quick {
		opts = append(opts, kgo.MetadataMinAge(quickBackoff), kgo.RetryBackoffFn(func(int) time.Duration { return quickBackoff }),
			kgo.FetchMaxWait(500*time.Millisecond))
	}
	switch {
	case r.isQueue():
		opts = append(opts, kgo.ShareGroup(r.group))
	case r.quick:
		opts = append(opts, kgo.ConsumerGroup(r.group), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.SessionTimeout(quickSession), kgo.HeartbeatInterval(quickHeartbeat), kgo.AutoCommitInterval(quickBackoff))
	default:
		opts = append(opts, kgo.ConsumerGroup(r.group))
	}
	c, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Print(r.group, ": ", err)
		}
		for record := range fetches.RecordsAll() {
			r.say("got", string(record.Value))
		}
	}
	return nil
}

func (r goReader) readWithSarama(ctx context.Context, version sarama.KafkaVersion) error {
	config := sarama.NewConfig()
	config.Version = version
	if r.quick {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		config.Consumer.Group.Session.Timeout = quickSession
		config.Consumer.Group.Heartbeat.Interval = quickHeartbeat
		config.Consumer.Group.Rebalance.Retry.Backoff = quickBackoff
		config.Consumer.Retry.Backoff = quickBackoff
		config.Consumer.Offsets.AutoCommit.Interval = quickBackoff
	}
	// sarama leaves it to the application to try again while the brokers are away.
	for ctx.Err() == nil {
		if err := r.joinWithSarama(ctx, config); err != nil {
			log.Print(r.group, ": ", err)
			time.Sleep(quickBackoff)
		}
	}
	return nil
}

func (r goReader) joinWithSarama(ctx context.Context, config *sarama.Config) error {
	group, err := sarama.NewConsumerGroup(r.brokers, r.group, config)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		if err := group.Consume(ctx, r.topics, r); err != nil {
			log.Print(r.group, ": ", err)
			time.Sleep(quickBackoff)
		}
	}
	return group.Close()
}

// Setup, Cleanup and ConsumeClaim implement sarama.ConsumerGroupHandler.
func (goReader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (goReader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r goReader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		r.say("got", string(m.Value))
		session.MarkMessage(m, "")
	}
	return nil
}

func (r goReader) readWithKcat(ctx context.Context, settings ...string) error {
	if r.quick {
		settings = append(settings, fmt.Sprint("session.timeout.ms=", quickSession.Milliseconds()),
			fmt.Sprint("heartbeat.interval.ms=", quickHeartbeat.Milliseconds()), "reconnect.backoff.max.ms=200", "fetch.error.backoff.ms=100")
	}
	// With -E, kcat goes on while all brokers are away.
	args := []string{"-b", strings.Join(r.brokers, ","), "-E", "-q", "-u", "-f", `%s\n`}
	for _, setting := range settings {
		args = append(args, "-X", setting)
	}
	cmd := exec.CommandContext(ctx, os.Getenv(goReadersProgram), append(append(args, "-G", r.group), r.topics...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var said strings.Builder
	cmd.Stderr = io.MultiWriter(os.Stderr, &said)
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		r.say("got", lines.Text())
	}
	if err := cmd.Wait(); ctx.Err() == nil {
		return fmt.Errorf("kcat has ended by itself, with the error %v: %s", err, &said)
	}
	return nil
}

func (r goReader) readWithKafkaGo(ctx context.Context) error {
	c := kafkago.NewReader(kafkago.ReaderConfig{Brokers: r.brokers, GroupID: r.group, GroupTopics: r.topics})
	for ctx.Err() == nil {
		m, err := c.FetchMessage(ctx)
		if err == nil {
			r.say("got", string(m.Value))
			err = c.CommitMessages(ctx, m)
		}
		if err != nil && ctx.Err() == nil {
			log.Print(r.group, ": ", err)
		}
	}
	return c.Close()
}
