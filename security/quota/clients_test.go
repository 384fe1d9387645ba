package quota

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func set(t *testing.T, q *Clients, e Entity, property string, value any) {
	t.Helper()
	if err := q.Set(e, map[string]string{property: fmt.Sprint(value), "SCRAM-SHA-256": "x"}); err != nil {
		t.Fatal(err)
	}
}

func client(q *Clients, user, clientID string) *Client {
	c := q.NewClient()
	c.Identify(user, clientID)
	return c
}

// The first quota that is set applies, in Kafka's order, and each is weaker than the one before.
func TestOrderOfEntities(t *testing.T) {
	u, c := Named("u"), Named("c")
	order := []Entity{{u, c}, {u, Others}, {u, Name{}}, {Others, c}, {Others, Others}, {Others, Name{}}, {Name{}, c}, {Name{}, Others}}
	shared := []Entity{{u, c}, {u, c}, {u, Name{}}, {u, c}, {u, c}, {u, Name{}}, {Name{}, c}, {Name{}, c}}
	q := NewClients(Config{})
	for i, e := range order {
		set(t, q, e, "producer_byte_rate", i+1)
	}
	set(t, q, Entity{User: Named("x"), ClientID: c}, "producer_byte_rate", 100)
	for i, e := range order {
		if limit, who := find(q.set, Produce, "u", "c"); limit != float64(i+1) || who != shared[i] {
			t.Errorf("limit %v for %v, want that of %v for %v", limit, who, e, shared[i])
		}
		if limit, _ := find(q.set, Fetch, "u", "c"); limit >= 0 {
			t.Errorf("a quota for producers limits consumers to %v", limit)
		}
		if err := q.Set(e, nil); err != nil {
			t.Fatal(err)
		}
	}
	if limit, _ := find(q.set, Produce, "u", "c"); limit >= 0 || !q.Limited(Produce) {
		t.Errorf("without a quota there is a limit of %v", limit)
	}
}

func TestCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewClients(Config{})
		a, b, other := client(q, "alice", "a"), client(q, "alice", "b"), client(q, "bob", "a")
		if d := a.Count(Produce, 1e9); d != 0 {
			t.Errorf("without a quota: %v", d)
		}
		set(t, q, Entity{User: Named("alice")}, "producer_byte_rate", 1000)
		if d := a.Count(Produce, 10_000); d != 0 {
			t.Errorf("10 kB in a window of 10 s, with 1 kB/s: %v", d)
		}
		if d := b.Count(Produce, 5_000); d != 5*time.Second { // 1500 B/s over 10 s
			t.Errorf("the client ids of a user share its quota: %v", d)
		}
		if d := other.Count(Produce, 1e9); d != 0 {
			t.Errorf("another user: %v", d)
		}
		set(t, q, Entity{User: Named("alice")}, "producer_byte_rate", 750)
		if d := a.Count(Produce, 0); d != 10*time.Second {
			t.Errorf("with half the quota: %v", d)
		}
		time.Sleep(11 * time.Second) // the window is over
		if d := a.Count(Produce, 7500); d != 0 {
			t.Errorf("after the pause: %v", d)
		}
		set(t, q, Entity{User: Named("alice")}, "request_percentage", 0.5)
		if d := a.Count(Produce, 1e9); d != 0 {
			t.Errorf("after the quota is gone: %v", d)
		}
		if d := a.Count(Request, 50); d != time.Second {
			t.Errorf("pauses for request time are at most a second: %v", d)
		}
		if err := q.Set(Entity{User: Named("alice")}, map[string]string{"request_percentage": "much"}); err == nil || !q.Limited(Request) {
			t.Errorf("a quota that is no number: %v", err)
		}
		var none *Client
		if d := none.Count(Produce, 1); d != 0 {
			t.Error("nobody has a quota")
		}
	})
}

func TestTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewClients(Config{})
		set(t, q, Entity{ClientID: Others}, "consumer_byte_rate", 100)
		c := client(q, "u", "c")
		if most, ok := c.MaxBurst(Fetch); most != 1000 || !ok {
			t.Errorf("at most %v, %v", most, ok)
		}
		if d := c.Try(Fetch, 1000); d != 0 {
			t.Errorf("the whole window: %v", d)
		}
		for range 3 { // what is refused does not count
			if d := c.Try(Fetch, 500); d != 5*time.Second {
				t.Errorf("more: %v", d)
			}
		}
		time.Sleep(11 * time.Second)
		if d := c.Try(Fetch, 500); d != 0 {
			t.Errorf("after the pause: %v", d)
		}
		time.Sleep(time.Minute)
		if d := c.Try(Fetch, 5000); d != 0 {
			t.Errorf("a batch that is larger than the window never arrives: %v", d)
		}
		if d := c.Try(Fetch, 1); d < 39*time.Second {
			t.Errorf("and it does not count: %v", d)
		}
	})
}

func TestChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewClients(Config{})
		set(t, q, Entity{User: Named("u")}, "controller_mutation_rate", 2)
		c := client(q, "u", "c")
		strict := c.Changes(true)
		ctx := strict.Context(context.Background())
		for _, partitions := range []int{20, 12} { // 22 tokens, and one change may take more than there are
			if err := Take(ctx, partitions); err != nil {
				t.Error(err)
			}
		}
		if d := strict.Throttle(); d != 0 {
			t.Errorf("throttled without a refusal: %v", d)
		}
		if err := Take(ctx, 1); !errors.Is(err, kerr.ThrottlingQuotaExceeded) {
			t.Errorf("one more: %v", err)
		}
		if d := strict.Throttle(); d != 5*time.Second { // 10 tokens are owed
			t.Errorf("throttled for %v", d)
		}
		time.Sleep(time.Second)
		if d := strict.Throttle(); d != 4*time.Second {
			t.Errorf("a second later: %v", d)
		}
		lenient := c.Changes(false)
		if err := Take(lenient.Context(context.Background()), 2); err != nil || lenient.Throttle() != 5*time.Second {
			t.Errorf("an old client: %v, throttled for %v", err, lenient.Throttle())
		}
		time.Sleep(5 * time.Second)
		if err := Take(ctx, 1); err != nil {
			t.Errorf("after the pause: %v", err)
		}
		if other := client(q, "other", "c").Changes(true); other != nil || other.Throttle() != 0 || Take(other.Context(context.Background()), 100) != nil {
			t.Error("another user has a limit")
		}
	})
}

// These are accidents in Kafka, but clusters may rely on them.
func TestUnlimitedAsInKafka(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewClients(Config{})
		set(t, q, Entity{ClientID: Others}, "producer_byte_rate", 1)
		if d := client(q, "u", "").Count(Produce, 1e6); d != 0 {
			t.Errorf("without a client id: throttled for %v", d)
		}
		for _, property := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"} {
			set(t, q, Entity{User: Named(property)}, property, 0)
		}
		if d := client(q, "producer_byte_rate", "c").Count(Produce, 1e6); d != 0 {
			t.Errorf("0 bytes per second: throttled for %v", d)
		}
		consumer := client(q, "consumer_byte_rate", "c")
		if _, limited := consumer.MaxBurst(Fetch); limited || consumer.Try(Fetch, 1) != 0 {
			t.Error("0 bytes per second limit a consumer")
		}
		if d := client(q, "request_percentage", "c").Count(Request, 1); d != time.Second {
			t.Errorf("0 per cent: throttled for %v", d)
		}
		changes := client(q, "controller_mutation_rate", "c").Changes(true)
		ctx := changes.Context(context.Background())
		if first, second := Take(ctx, 1), Take(ctx, 1); first != nil || second == nil || changes.Throttle() != 0 {
			t.Errorf("0 changes per second: %v, %v, throttled for %v", first, second, changes.Throttle())
		}
	})
}

// A client can invent any number of client ids.
func TestCountersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewClients(Config{})
		set(t, q, Entity{ClientID: Others}, "producer_byte_rate", 100)
		kept := client(q, "u", "kept")
		kept.Count(Produce, 2000)
		c := q.NewClient()
		for i := range MaxCounters + 1000 {
			c.Identify("u", fmt.Sprint(i))
			c.Count(Produce, 1)
		}
		if n := len(q.counters.all); n > MaxCounters+1 {
			t.Errorf("%d counters", n)
		}
		time.Sleep(20 * time.Second)
		c.Identify("u", "new")
		c.Count(Produce, 1)
		if n := len(q.counters.all); n != 1 {
			t.Errorf("%d counters are left after a pause", n)
		}
		// A connection that still has a dropped counter finds the new one.
		kept.Count(Produce, 600)
		if d := client(q, "u", "kept").Count(Produce, 600); d != 2*time.Second {
			t.Errorf("throttled for %v", d)
		}
	})
}

// Long client ids are counted separately, but not kept.
func TestLongClientIDs(t *testing.T) {
	q := NewClients(Config{})
	set(t, q, Entity{ClientID: Others}, "producer_byte_rate", 100)
	long := strings.Repeat("x", 30_000)
	client(q, "u", long+"a").Count(Produce, 1e6)
	if client(q, "u", long+"a").Count(Produce, 1) == 0 || client(q, "u", long+"b").Count(Produce, 1) != 0 {
		t.Error("clients with long ids do not have their own quotas")
	}
	for key := range q.counters.all {
		if len(key.who.ClientID.value) > maxName {
			t.Errorf("a counter keeps %d bytes", len(key.who.ClientID.value))
		}
	}
}

func TestConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewConnections(Window{})
		for range 1000 {
			if c.Accepted("A", false) != 0 || c.From("1.2.3.4") != 0 {
				t.Fatal("limited without a limit")
			}
		}
		c.SetRates(Rates{Total: 10, Listeners: map[string]int32{"A": Unlimited, "B": 1}})
		for range 100 {
			if d := c.Accepted("A", false); d != 0 {
				t.Fatalf("within the limit: %v", d)
			}
		}
		if d := c.Accepted("A", false); d != 100*time.Millisecond {
			t.Errorf("one more than in 10 s: %v", d)
		}
		if d := c.Accepted("B", true); d != 0 {
			t.Errorf("the listener of brokers: %v", d)
		}
		for range 30 {
			c.Accepted("B", true)
		}
		if d := c.Accepted("B", true); d != time.Second {
			t.Errorf("a listener waits at most a second: %v", d)
		}

		for address, rate := range map[Name]string{Others: "1", Named("10.0.0.1"): "2"} {
			if err := c.SetAddress(address, map[string]string{"connection_creation_rate": rate}); err != nil {
				t.Fatal(err)
			}
		}
		for address, allowed := range map[string]int{"10.0.0.1": 20, "10.0.0.2": 10} {
			for range allowed {
				if d := c.From(address); d != 0 {
					t.Fatalf("%s: %v", address, d)
				}
			}
			for range 2 { // what is refused does not count
				if d := c.From(address); d != 10*time.Second/time.Duration(allowed) {
					t.Errorf("%s, one more: %v", address, d)
				}
			}
		}
		if err := c.SetAddress(Others, nil); err != nil || c.From("10.0.0.2") != 0 {
			t.Errorf("without the limit: %v", err)
		}
	})
}

// Requests of clients without quotas cost next to nothing, and those of others do not allocate.
func TestCountDoesNotAllocate(t *testing.T) {
	q := NewClients(Config{})
	c := client(q, "u", "c")
	set(t, q, Entity{User: Others}, "producer_byte_rate", 1e12)
	c.Count(Produce, 1)
	if n := testing.AllocsPerRun(100, func() {
		c.Identify("u", "c")
		c.Count(Produce, 1000)
		c.Try(Produce, 1000)
		c.MaxBurst(Produce)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
