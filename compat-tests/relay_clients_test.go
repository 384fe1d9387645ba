package compat

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// A relayClient is a client library that uses relay topics.
type relayClient struct {
	name string
	// produce writes messages to the topic in. Each is a key, and then headers as NAME=VALUE.
	produce func(t *testing.T, b *harness.Broker, messages []string)
	// read returns the keys that each reading finds.
	read func(t *testing.T, b *harness.Broker, readings []reading) [][]string
}

// A reading reads partition 0 of a topic from an offset to its end.
type reading struct {
	topic      string
	offset     int64
	isolation  string
	fetchBytes int32 // with 1, each response has one batch
	want       []string
}

func (r reading) String() string {
	return fmt.Sprintf("%s %d %s %d", r.topic, r.offset, r.isolation, r.fetchBytes)
}

// lastKey is the key at which franz-go and sarama stop. They do not tell their position.
const lastKey = "last"

func relayProgram(name string, command func(args ...string) *exec.Cmd) relayClient {
	return relayClient{
		name: name,
		produce: func(t *testing.T, b *harness.Broker, messages []string) {
			harness.Run(t, time.Minute, command(append([]string{b.Addr, "produce", "in"}, messages...)...))
		},
		read: func(t *testing.T, b *harness.Broker, readings []reading) (keys [][]string) {
			args := []string{b.Addr, "read"}
			for _, r := range readings {
				args = append(args, r.String())
			}
			for line := range strings.Lines(harness.Run(t, time.Minute, command(args...))) {
				if rest, found := strings.CutPrefix(line, "keys:"); found {
					keys = append(keys, strings.Fields(rest))
				}
			}
			return keys
		},
	}
}

func relayPython(t *testing.T, library string) relayClient {
	python := harness.Fetch(t, "python")
	return relayProgram(library, func(args ...string) *exec.Cmd {
		return exec.Command(python, append([]string{"-W", "ignore", "clients/relay_client.py", library}, args...)...)
	})
}

func relayKcat(t *testing.T) relayClient {
	kcat := harness.Fetch(t, "kcat")
	return relayClient{
		name: "kcat",
		produce: func(t *testing.T, b *harness.Broker, messages []string) {
			for _, m := range messages {
				words := strings.Fields(m)
				cmd := exec.Command(kcat, "-b", b.Addr, "-P", "-t", "in", "-k", words[0])
				for _, h := range words[1:] {
					cmd.Args = append(cmd.Args, "-H", h)
				}
				cmd.Stdin = strings.NewReader("value\n")
				harness.Run(t, time.Minute, cmd)
			}
		},
		read: func(t *testing.T, b *harness.Broker, readings []reading) (keys [][]string) {
			for _, r := range readings {
				keys = append(keys, strings.Fields(harness.Run(t, time.Minute, exec.Command(kcat, "-b", b.Addr, "-C", "-t", r.topic, "-p", "0",
					"-o", fmt.Sprint(r.offset), "-e", "-q", "-f", `%k\n`, "-X", "isolation.level="+r.isolation, "-X", "check.crcs=true",
					"-X", fmt.Sprint("max.partition.fetch.bytes=", r.fetchBytes), "-X", "fetch.wait.max.ms=10"))))
			}
			return keys
		},
	}
}

// relayRecord returns the record for a message of relayClient.produce.
func relayRecord(message string) *kgo.Record {
	words := strings.Fields(message)
	r := &kgo.Record{Topic: "in", Key: []byte(words[0]), Value: []byte("value")}
	for _, h := range words[1:] {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return r
}

func mustProduce(t *testing.T, client *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	if err := client.ProduceSync(within(t, time.Minute), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

var relayFranz = relayClient{
	name: "franz-go",
	produce: func(t *testing.T, b *harness.Broker, messages []string) {
		client := franz(t, b)
		for _, m := range messages {
			mustProduce(t, client, relayRecord(m))
		}
	},
	read: func(t *testing.T, b *harness.Broker, readings []reading) [][]string {
		keys, ctx := make([][]string, len(readings)), within(t, time.Minute)
		for i, r := range readings {
			isolation := kgo.ReadUncommitted()
			if r.isolation == "read_committed" {
				isolation = kgo.ReadCommitted()
			}
			client := franz(t, b, kgo.FetchIsolationLevel(isolation), kgo.FetchMaxPartitionBytes(r.fetchBytes), kgo.FetchMaxWait(10*time.Millisecond),
				kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: {0: kgo.NewOffset().At(r.offset)}}))
			for !slices.Contains(keys[i], lastKey) {
				fetches := client.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					t.Fatalf("%v: %v after %q", r, err, keys[i])
				}
				fetches.EachRecord(func(r *kgo.Record) { keys[i] = append(keys[i], string(r.Key)) })
			}
			client.Close()
		}
		return keys
	},
}

var relaySarama = relayClient{
	name: "sarama",
	produce: func(t *testing.T, b *harness.Broker, messages []string) {
		producer, err := sarama.NewSyncProducer([]string{b.Addr}, saramaClient{version: sarama.MaxVersion}.config())
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()
		for _, message := range messages {
			r := relayRecord(message)
			m := &sarama.ProducerMessage{Topic: r.Topic, Key: sarama.ByteEncoder(r.Key), Value: sarama.ByteEncoder(r.Value)}
			for _, h := range r.Headers {
				m.Headers = append(m.Headers, sarama.RecordHeader{Key: []byte(h.Key), Value: h.Value})
			}
			if _, _, err := producer.SendMessage(m); err != nil {
				t.Fatal(err)
			}
		}
	},
	read: func(t *testing.T, b *harness.Broker, readings []reading) (keys [][]string) {
		for _, r := range readings {
			keys = append(keys, readWithSarama(t, b, r))
		}
		return keys
	},
}

func readWithSarama(t *testing.T, b *harness.Broker, r reading) (keys []string) {
	c := saramaClient{version: sarama.MaxVersion}.config()
	c.Consumer.Fetch.Default = r.fetchBytes
	if r.isolation == "read_committed" {
		c.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer([]string{b.Addr}, c)
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(r.topic, 0, r.offset)
	if err != nil {
		t.Fatal(err)
	}
	defer partition.Close()
	for ctx := within(t, time.Minute); !slices.Contains(keys, lastKey); {
		select {
		case m := <-partition.Messages():
			keys = append(keys, string(m.Key))
		case err := <-partition.Errors():
			t.Fatalf("%v: %v after %q", r, err, keys)
		case <-ctx.Done():
			t.Fatalf("%v: nothing came after %q", r, keys)
		}
	}
	return keys
}
