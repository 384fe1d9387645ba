package broker_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// A broker with its ZooKeeper, its disk and a client runs in one synctest bubble. It must not use a
// real clock, socket or file, and must leave nothing behind.
func TestBrokerInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		want := []string{"one", "two", "three"}
		for round := range 3 {
			b := h.Start(t, nil)
			c := h.Client(t)
			if round == 0 {
				simulator.CreateTopic(t, c, "t", 3, nil)
				simulator.Produce(t, c, "t", 3, want...)
			}
			for p := range int32(3) {
				if got := simulator.Consume(t, h, "t", p, len(want)); !slices.Equal(got, want) {
					t.Errorf("round %d, t-%d: %q, want %q", round, p, got, want)
				}
			}
			c.Close()
			simulator.Stop(t, b)
		}
	})
}

// With flush.messages=1 all acknowledged records survive a power failure. Without it, a prefix of
// them does.
func TestPowerLossInBubble(t *testing.T) {
	seeds := uint64(20 / race.Every(t))
	for _, flush := range []string{"1", "9223372036854775807"} {
		for seed := range seeds {
			t.Run(fmt.Sprintf("flush.messages=%s/%d", flush, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { powerLoss(t, seed, flush == "1", map[string]string{"flush.messages": flush}) })
			})
		}
	}
}

func powerLoss(t *testing.T, seed uint64, durable bool, configs map[string]string) {
	rng := rand.New(rand.NewPCG(seed, 1))
	h := simulator.NewHost()
	b := h.Start(t, nil)
	c := h.Client(t)
	simulator.CreateTopic(t, c, "t", 2, configs)

	// The power fails right before one of the syncs, when goroutines that do not wait for it had
	// time to continue. If there are fewer syncs, it fails at the end.
	var (
		mu    sync.Mutex
		want  [2][]string // acknowledged
		after *simulator.Host
		acked [2][]string // when the power failed
		syncs atomic.Int64
	)
	syncs.Store(int64(rng.IntN(40)))
	fail := func() {
		after = h.AfterPowerLoss(t, rng)
		acked = [2][]string{slices.Clone(want[0]), slices.Clone(want[1])}
	}
	onSync := func(name string) {
		if !strings.HasSuffix(name, ".log") || syncs.Add(-1) != -1 {
			return
		}
		for range 20_000 {
			runtime.Gosched()
		}
		mu.Lock()
		defer mu.Unlock()
		fail()
	}
	h.OnSync.Store(&onSync)
	for i := range 1 + rng.IntN(30) {
		for p := range int32(2) {
			v := fmt.Sprintf("record %d of seed %d", i, seed)
			if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: []byte(v)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			want[p] = append(want[p], v)
			mu.Unlock()
		}
		if rng.IntN(8) == 0 {
			time.Sleep(time.Duration(rng.IntN(90)) * time.Second) // checkpoints are written meanwhile
		}
	}
	mu.Lock()
	if after == nil {
		fail()
	}
	mu.Unlock()
	h.OnSync.Store(nil)
	c.Close()
	simulator.Stop(t, b)

	b = after.Start(t, nil)
	defer simulator.Stop(t, b)
	for p := range int32(2) {
		n := int(endOffset(t, after, "t", p))
		if durable && n < len(acked[p]) {
			t.Errorf("t-%d ends at %d after the power loss, but %d records had been acknowledged", p, n, len(acked[p]))
		}
		// There may be one more record than was acknowledged.
		if got := simulator.Consume(t, after, "t", p, n); n > len(want[p]) || !slices.Equal(got, want[p][:n]) {
			t.Errorf("t-%d after the power loss: %q, want a prefix of %q", p, got, want[p])
		}
	}
}

func endOffset(t *testing.T, h *simulator.Host, topic string, partition int32) int64 {
	t.Helper()
	c := h.Client(t)
	defer c.Close()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	asked := kmsg.NewListOffsetsRequestTopic()
	asked.Topic = topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -1
	asked.Partitions = append(asked.Partitions, p)
	req.Topics = append(req.Topics, asked)
	// A new leader may not know its high watermark yet, and returns an error. Clients retry, but
	// not for ever.
	var end int64
	poll.Within(10*time.Second).UntilNil(t, fmt.Sprintf("%s-%d has an end offset", topic, partition), func() error {
		resp, err := req.RequestWith(t.Context(), c)
		if err == nil {
			end = resp.Topics[0].Partitions[0].Offset
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil && !errors.Is(err, kerr.OffsetNotAvailable) {
			t.Fatalf("the end offset of %s-%d: error %v", topic, partition, err)
		}
		return err
	})
	return end
}
