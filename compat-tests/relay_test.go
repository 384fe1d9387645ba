package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRelayClients lets each client produce timers and half messages. Then each reads the target, and
// the relay topic itself with all kinds of control batches.
func TestRelayClients(t *testing.T) {
	t.Parallel()
	programs := []relayClient{
		relayKcat(t), relayPython(t, "librdkafka"), relayPython(t, "kafka-python"),
		relayProgram("Java3", javaProgram(t, "kafka", "RelayClient")),
		relayProgram("Java4", javaProgram(t, "clients-4", "RelayClient")),
	}
	libraries := []relayClient{relayFranz, relaySarama}
	b := harness.StartGracchus(t, harness.Options{Properties: []string{"transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"}})
	for _, topic := range []string{"out", "checks", "failed", "cut"} {
		createTopic(t, b, topic, 1, nil)
	}
	createTopic(t, b, "in", 1, map[string]string{
		"segment.bytes": "1048576", "file.delete.delay.ms": "100", "gracchus.relay.enable": "true", "gracchus.relay.route.out": "#",
		"gracchus.relay.check.topic": "checks", "gracchus.relay.failed.topic": "failed",
	})

	start := causeCheckpoint(t, b)
	originals, forwarded := []string{}, []string{"large-1", "large-2"}
	for _, c := range slices.Concat(programs, libraries) {
		messages := strings.Split(strings.ReplaceAll(relayMessages, "@", c.name), "\n")
		c.produce(t, b, messages)
		for _, m := range messages {
			originals = append(originals, strings.Fields(m)[0])
		}
		forwarded = append(forwarded, c.name+"-plain", c.name+"-timer", c.name+"-half")
	}
	produceInTransaction(t, b, "aborted", kgo.TryAbort)
	produceInTransaction(t, b, "committed", kgo.TryCommit)
	originals, forwarded = append(originals, "aborted", "committed"), append(forwarded, "committed")
	awaitPending(t, b, "in", 0)
	timers := causeMoves(t, b)
	originals = append(originals, timers...)
	awaitPending(t, b, "in", len(timers))
	if n := endOffset(t, b, "failed"); n != 0 {
		t.Errorf("%d records have failed", n)
	}

	b.StopCleanly(t)
	inMoves := cutAfterMoves(t, b.Options.Dirs[0])
	b = harness.StartGracchus(t, b.Options)
	awaitPending(t, b, "in", len(timers))

	var readings []reading
	for isolation, want := range map[string][]string{
		"read_uncommitted": originals,
		"read_committed":   slices.DeleteFunc(slices.Clone(originals), func(key string) bool { return key == "aborted" }),
	} {
		readings = append(readings, reading{"out", 0, isolation, 1 << 20, forwarded}, reading{"in", start, isolation, 1 << 20, want},
			reading{"cut", start, isolation, 1, want}, reading{"cut", inMoves, isolation, 1 << 20, nil})
	}
	checkReadings(t, b, programs, readings)

	mustProduce(t, franz(t, b), relayRecord(lastKey), &kgo.Record{Topic: "cut", Key: []byte(lastKey)})
	for i, r := range readings {
		readings[i].want = append(slices.Clone(r.want), lastKey)
	}
	checkReadings(t, b, libraries, readings)
}

// relayMessages is what each client produces. @ stands for its name.
const relayMessages = `@-plain
@-timer relay.delay.ms=50
@-half relay.action=half relay.id=@-1
@-commit relay.action=commit relay.id=@-1
@-rolled-back relay.action=half relay.id=@-2
@-rollback relay.action=rollback relay.id=@-2
@-cancelled relay.delay.ms=3600000 relay.id=@-3
@-cancel relay.action=cancel relay.id=@-3`

func checkReadings(t *testing.T, b *harness.Broker, clients []relayClient, readings []reading) {
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) {
			keys := c.read(t, b, readings)
			if len(keys) != len(readings) {
				t.Fatalf("got %d results for %d readings", len(keys), len(readings))
			}
			for i, r := range readings {
				got, want := keys[i], r.want
				if r.topic == "out" { // timers have no fixed place among the other forwarded records
					got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
				}
				if !slices.Equal(got, want) {
					t.Errorf("%v:\n got %q\nwant %q", r, got, want)
				}
			}
		})
	}
}

// causeCheckpoint fills a segment. The leader writes a checkpoint, and then moves the log start. The
// function returns the first offset after its records.
func causeCheckpoint(t *testing.T, b *harness.Broker) (next int64) {
	client := franz(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, key := range []string{"large-1", "large-2"} {
		r := relayRecord(key)
		r.Value = make([]byte, 600<<10)
		mustProduce(t, client, r)
		awaitPending(t, b, "in", 0)
		next = r.Offset + 1
	}
	poller.Until(t, "the log start has moved", func() bool {
		starts, err := kadm.NewClient(client).ListStartOffsets(within(t, time.Minute), "in")
		return err == nil && starts["in"][0].Offset > 0
	})
	return next
}

// causeMoves produces timers in one batch of more than 32 KiB, and returns their keys. The leader moves
// them into control batches.
func causeMoves(t *testing.T, b *harness.Broker) (keys []string) {
	var batched batchedRecords
	client := franz(t, b, kgo.ManualFlushing(), kgo.WithHooks(&batched))
	promise := kgo.AbortingFirstErrPromise(client)
	for i := range 70 {
		r := relayRecord(fmt.Sprintf("moved-%d relay.delay.ms=3600000", i))
		r.Value = make([]byte, 500) // so several share a batch of moves
		client.Produce(t.Context(), r, promise.Promise())
		keys = append(keys, string(r.Key))
	}
	// The records wait for the topic's metadata. An earlier flush could send the first ones alone.
	poller.Until(t, "all records are in the batch", func() bool { return int(batched.Load()) == len(keys) })
	if err := client.Flush(within(t, time.Minute)); err != nil || promise.Err() != nil {
		t.Fatal(err, promise.Err())
	}
	return keys
}

// batchedRecords counts the records that a client has put into batches.
type batchedRecords struct{ atomic.Int32 }

func (n *batchedRecords) OnProduceRecordPartitioned(*kgo.Record, int32) { n.Add(1) }

func produceInTransaction(t *testing.T, b *harness.Broker, key string, end kgo.TransactionEndTry) {
	client := franz(t, b, kgo.TransactionalID(key))
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	mustProduce(t, client, relayRecord(key))
	if err := client.EndTransaction(within(t, time.Minute), end); err != nil {
		t.Fatal(err)
	}
}

// cutAfterMoves gives the ordinary topic cut the log of the relay topic, up to its first batch of moves. A relay
// partition ends like that only for a moment, because a step follows. The function also checks that this
// log has each kind of control batch. It returns an offset in the middle of the moves.
func cutAfterMoves(t *testing.T, dir string) int64 {
	const control, step, checkpoint, move = 0x20, 1, 2, 4             // see docs/design/relay.md
	segments, _ := filepath.Glob(filepath.Join(dir, "in-0", "*.log")) // the pattern is valid
	last := slices.Max(segments)
	log, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	seen, size := map[byte]bool{}, 0
	var batch kmsg.RecordBatch
	for !seen[move] {
		if err := batch.ReadFrom(log[size:]); err != nil {
			t.Fatalf("the log has no moves: %v", err)
		}
		size += 12 + int(batch.Length)
		if batch.Attributes&control != 0 && batch.ProducerID < 0 {
			var first kmsg.Record
			if err := first.ReadFrom(batch.Records); err != nil {
				t.Fatal(err)
			}
			seen[first.Value[1]] = true
		}
	}
	if !seen[step] || !seen[checkpoint] || batch.NumRecords < 2 {
		t.Fatalf("the log has control batches of the kinds %v and %d moves, want steps, a checkpoint and a batch of several moves", seen, batch.NumRecords)
	}
	empty, _ := filepath.Glob(filepath.Join(dir, "cut-0", "0*"))
	for _, file := range empty {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "cut-0", filepath.Base(last)), log[:size], 0o600); err != nil {
		t.Fatal(err)
	}
	// Without this file, the broker recovers the log, and so finds the aborted transaction.
	if err := os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")); err != nil {
		t.Fatal(err)
	}
	return batch.FirstOffset + 1
}

// awaitPending waits until the only broker has read all partitions of a relay topic, and n records are pending.
func awaitPending(t *testing.T, b *harness.Broker, topic string, n int) {
	t.Helper()
	client := franz(t, b)
	defer client.Close()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"gracchus.relay.status"}},
	}
	poller.Until(t, fmt.Sprintf("%s has %d pending records", topic, n), func() bool {
		resp, err := req.RequestWith(within(t, time.Minute), client)
		if err != nil || len(resp.Resources[0].Configs) != 1 {
			return false
		}
		var partitions []struct {
			State                             string
			Undecided, Waiting, Ready, Unread int
		}
		if err := json.Unmarshal([]byte(*resp.Resources[0].Configs[0].Value), &partitions); err != nil {
			t.Fatal(err)
		}
		pending := 0
		for _, p := range partitions {
			if p.State != "running" || p.Unread > 0 {
				return false
			}
			pending += p.Undecided + p.Waiting + p.Ready
		}
		return len(partitions) > 0 && pending == n
	})
}

// endOffset returns the sum of the end offsets of a topic.
func endOffset(t *testing.T, b *harness.Broker, topic string) (sum int64) {
	t.Helper()
	ends, err := kadm.NewClient(franz(t, b)).ListEndOffsets(within(t, time.Minute), topic)
	if err != nil || ends.Error() != nil {
		t.Fatal(err, ends.Error())
	}
	ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum
}
