package broker_test

import (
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

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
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
// them does, and no offset is used again.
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
	c = after.Client(t)
	defer c.Close()
	for p := range int32(2) {
		next := &kgo.Record{Topic: "t", Partition: p, Value: []byte("next")}
		if err := c.ProduceSync(t.Context(), next).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if next.Offset < int64(len(acked[p])) {
			t.Errorf("t-%d uses offset %d again, after %d acknowledged records", p, next.Offset, len(acked[p]))
		}
		got := valuesBelow(t, after, p, next.Offset)
		n := len(got)
		if durable && (n < len(acked[p]) || next.Offset != int64(n)) {
			t.Errorf("t-%d has %d of %d acknowledged records after the power loss, and goes on at %d", p, n, len(acked[p]), next.Offset)
		}
		// There may be one more record than was acknowledged.
		if n > len(want[p]) || !slices.Equal(got, want[p][:n]) {
			t.Errorf("t-%d after the power loss: %q, want a prefix of %q", p, got, want[p])
		}
	}
}

// valuesBelow reads a partition of the topic t up to the record at an offset.
func valuesBelow(t *testing.T, h *simulator.Host, partition int32, offset int64) (values []string) {
	t.Helper()
	c := h.Client(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {partition: kgo.NewOffset().AtStart()}}))
	defer c.Close()
	for {
		fetches := c.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			if r.Offset >= offset {
				return values
			}
			values = append(values, string(r.Value))
		}
	}
}
