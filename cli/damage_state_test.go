package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// These tests damage batches that the broker itself needs, on the only replica.

func useStatefulBroker(t *testing.T) *simulator.Cluster {
	t.Helper()
	return useBroker(t, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1")
}

// restart makes the broker load its state from the log again.
func (d damagedTopic) restart() {
	d.cluster.StopBroker(1)
	d.cluster.StartBroker(1)
}

// waitQuietly lets five minutes pass. The broker must not flood its log meanwhile.
func (d damagedTopic) waitQuietly() {
	d.Helper()
	before := len(d.cluster.Log.String())
	time.Sleep(5 * time.Minute)
	if logged := d.cluster.Log.String()[before:]; strings.Count(logged, "\n") > 40 {
		d.Fatalf("the broker has logged %d lines: %.3000s", strings.Count(logged, "\n"), logged)
	}
}

// fetchCounter counts the ShareFetch requests of a client.
type fetchCounter struct{ atomic.Int64 }

func (c *fetchCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	const shareFetch = 78
	if key == shareFetch {
		c.Add(1)
	}
}

func TestQueueWaitsForTheSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useStatefulBroker(t)
		succeedLine(t, "", "topic create jobs")
		jobs := topicOf(c, "jobs")
		jobs.produce("v0")
		expectDrained(t, "v0\n", "consume", "jobs", "--queue", "workers", "--from-beginning")
		jobs.produce("v1", "v2", "v3")
		jobs.flip(2, 1)
		var fetches fetchCounter
		worker := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.WithHooks(&fetches))
		values := make(chan string, 10)
		go func() {
			for t.Context().Err() == nil {
				worker.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
					r.Ack(kgo.AckAccept)
					values <- fmt.Sprint(string(r.Value), "/", r.DeliveryCount())
				})
			}
		}()
		received := func() (all string) {
			for len(values) > 0 {
				all += <-values + " "
			}
			return all
		}
		jobs.waitQuietly()
		if got := received(); got != "v1/1 " || fetches.Load() > 5000 {
			t.Errorf("before the skip, the worker gets %q in %d requests", got, fetches.Load())
		}
		jobs.skip(2)
		time.Sleep(time.Minute)
		if got := received(); got != "v3/1 " {
			t.Errorf("after the skip, the worker gets %q", got)
		}
	})
}

func TestQueueGoesOnWithoutAPartOfItsState(t *testing.T) {
	// The first record is the snapshot, without which the later ones have no meaning.
	for offset, want := range map[int64]string{0: "v0\nv1\nv2\nv3\n", 1: "v3\n", 2: "v3\n"} {
		t.Run(fmt.Sprint("offset ", offset), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := useStatefulBroker(t)
				succeedLine(t, "", "topic create jobs")
				jobs, state := topicOf(c, "jobs"), topicOf(c, "__share_group_state")
				for _, v := range []string{"v0", "v1", "v2"} {
					jobs.produce(v)
					expectDrained(t, v+"\n", "consume", "jobs", "--queue", "workers", "--from-beginning")
				}
				lost := state.flip(offset, 1)
				state.restart()
				jobs.produce("v3")
				state.waitQuietly()
				state.skip(offsetsOf(lost.BaseOffset(), lost.NextOffset())...)
				time.Sleep(time.Minute)
				expectDrained(t, want, "consume", "jobs", "--queue", "workers")
			})
		})
	}
}

func offsetsOf(from, to int64) (all []int64) {
	for offset := from; offset < to; offset++ {
		all = append(all, offset)
	}
	return all
}

func TestGroupsGoOnAfterASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useStatefulBroker(t)
		succeedLine(t, "", "topic create orders")
		for i, group := range []string{"billing", "billing", "shipping"} {
			commitOffset(t, firstBroker, group, "orders", int64(i+1))
		}
		offsets := topicOf(c, "__consumer_offsets")
		lost := offsets.offsetOf("billing")
		offsets.flip(lost, 1)
		offsets.restart()
		offsets.waitQuietly()
		offsets.skip(lost)
		time.Sleep(time.Minute)
		for group, want := range map[string]int64{"billing": 1, "shipping": 3} {
			got, err := kadm.NewClient(c.Client()).FetchOffsets(t.Context(), group)
			if err != nil || got["orders"][0].At != want {
				t.Errorf("%s has the offsets %v and %v, want %d", group, got, err, want)
			}
		}
	})
}

// transact writes each value in a batch, and ends the transaction.
func (d damagedTopic) transact(end kgo.TransactionEndTry, values ...string) {
	d.Helper()
	client := d.cluster.Client(kgo.TransactionalID("pay"), kgo.DefaultProduceTopic(d.tp.Topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(d.Context(), time.Minute)
	defer cancel()
	d.must(client.BeginTransaction())
	for _, v := range values {
		d.must(client.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr())
	}
	d.must(client.EndTransaction(ctx, end))
	settle()
}

func TestTransactionsGoOnAfterASkip(t *testing.T) {
	for offset := range int64(4) { // each state of the first transaction
		t.Run(fmt.Sprint("offset ", offset), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := useStatefulBroker(t)
				succeedLine(t, "", "topic create orders")
				orders, state := topicOf(c, "orders"), topicOf(c, "__transaction_state")
				orders.transact(kgo.TryCommit, "v0")
				state.flip(offset, 1)
				state.restart()
				state.waitQuietly()
				state.skip(offset)
				time.Sleep(time.Minute)
				orders.transact(kgo.TryCommit, "v1")
				expect(t, "v0\nv1\n", "", "consume", "orders", "--from-beginning", "--exit", "--isolation-level", "read_committed")
			})
		})
	}
}

func TestSkippedMarkersKeepTheirOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useStatefulBroker(t)
		succeedLine(t, "", "topic create orders")
		orders := topicOf(c, "orders")
		orders.transact(kgo.TryCommit, "v0", "v1")
		orders.transact(kgo.TryAbort, "v3")
		orders.transact(kgo.TryCommit, "v5")
		for _, offset := range []int64{0, 2, 4} {
			orders.flip(offset, 1)
		}
		orders.findAll()
		orders.skip(0, 2, 4)
		expect(t, "v1\nv5\n", "", "consume", "orders", "--from-beginning", "--exit", "--isolation-level", "read_committed")
	})
}

// useRelay creates the relay topic in, which has passed on a and c, and holds b and d back for an hour.
func useRelay(t *testing.T) (in, out damagedTopic) {
	t.Helper()
	c := useStatefulBroker(t)
	succeedLine(t, "", "relay create in --route out=# -p 1")
	for _, line := range []string{"value-a", "value-b --delay 1h", "value-c", "value-d --delay 1h"} {
		value, flags, _ := strings.Cut(line, " ")
		succeedLine(t, value+"\n", "produce in "+flags)
		time.Sleep(2 * time.Second)
	}
	return topicOf(c, "in"), topicOf(c, "out")
}

func (d damagedTopic) expectAll(want ...string) {
	d.Helper()
	expect(d.T, "value-"+strings.Join(want, "\nvalue-")+"\n", "", "consume", d.tp.Topic, "--from-beginning", "--exit")
}

func TestRelayGoesOnWithoutAHeldRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := useRelay(t)
		lost := in.offsetOf("value-b")
		in.flip(lost, 1)
		time.Sleep(time.Hour)
		in.produce("value-e")
		in.waitQuietly()
		out.expectAll("a", "c")
		in.skip(lost)
		time.Sleep(time.Minute)
		succeedLine(t, "value-f\n", "produce in")
		time.Sleep(time.Minute)
		got := strings.Fields(succeedLine(t, "", "consume out --from-beginning --exit").out)
		if slices.Sort(got); strings.Join(got, " ") != "value-a value-c value-d value-e value-f" {
			t.Errorf("the target has %q", got)
		}
		expect(t, "", "", "consume", "in.failed", "--from-beginning", "--exit")
	})
}

// A load does not read the records before the checkpoint, so the relay finds out only when they are due.
func TestRelayGoesOnWithoutMovedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := useRelay(t)
		in.flip(0, 1)
		in.findAll()
		in.skip(0) // this seals the segment, so the relay moves b and d out of it, and writes a checkpoint
		in.restart()
		time.Sleep(10 * time.Minute)
		moves := in.flip(in.offsetOf("value-b"), 1)
		if !moves.IsControl() || moves.Count() != 2 {
			t.Fatal("the relay has not moved both records")
		}
		time.Sleep(time.Hour)
		in.skip(offsetsOf(moves.BaseOffset(), moves.NextOffset())...)
		in.produce("value-e")
		time.Sleep(time.Minute)
		out.expectAll("a", "c", "e")
	})
}

func TestRelayGoesOnWithoutAPartOfItsState(t *testing.T) {
	for number, isDone := 0, false; !isDone; number++ {
		t.Run(fmt.Sprint("step ", number), func(t *testing.T) {
			isDone = true
			synctest.Test(t, func(t *testing.T) {
				in, out := useRelay(t)
				var steps []int64
				for b := range simulator.BatchesOf(in.logOn(1)) {
					if b.IsControl() {
						steps = append(steps, b.BaseOffset())
					}
				}
				isDone = number == len(steps)-1
				in.flip(steps[number], 1)
				in.restart()
				in.produce("value-e")
				in.waitQuietly()
				in.skip(steps[number])
				time.Sleep(time.Minute)
				out.expectAll("a", "c", "e")
				in.restart()
				time.Sleep(time.Hour)
				out.expectAll("a", "c", "e", "b", "d")
			})
		})
	}
}

func TestRelayGoesOnWithoutItsCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := useRelay(t)
		in.flip(0, 1)
		in.findAll()
		in.skip(0)
		checkpoint := logOf(t, in.cluster, "in").EndOffset()
		in.restart() // a load after a skip writes a checkpoint
		in.flip(checkpoint, 1)
		in.restart()
		in.findAll()
		in.skip(checkpoint)
		time.Sleep(2 * time.Hour)
		out.expectAll("a", "c", "b", "d")
	})
}
