package broker_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// throttles notes the throttle times that a client gets.
type throttles struct {
	mu      sync.Mutex
	longest time.Duration
}

func (h *throttles) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.longest = max(h.longest, d)
}

func (h *throttles) take() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	d := h.longest
	h.longest = 0
	return d
}

// quotaEntry describes quotas as "user=alice client-id=<default> producer_byte_rate=5".
func quotaEntry(text string) (entity []kmsg.AlterClientQuotasRequestEntryEntity, quotas []string) {
	for _, part := range strings.Fields(text) {
		kind, name, _ := strings.Cut(part, "=")
		switch kind {
		case "user", "client-id", "ip", "nonsense":
			e := kmsg.AlterClientQuotasRequestEntryEntity{Type: kind}
			if name != "<default>" {
				e.Name = &name
			}
			entity = append(entity, e)
		default:
			quotas = append(quotas, part)
		}
	}
	return entity, quotas
}

func alterQuotas(t *testing.T, c *kgo.Client, entity string, ops map[string]float64, remove ...string) (code int16, message string) {
	t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entry.Entity, _ = quotaEntry(entity)
	for name, value := range ops {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: value})
	}
	for _, name := range remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Remove: true})
	}
	req.Entries = append(req.Entries, entry)
	resp, err := req.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if m := resp.Entries[0].ErrorMessage; m != nil {
		message = *m
	}
	return resp.Entries[0].ErrorCode, message
}

func setQuotas(t *testing.T, c *kgo.Client, entity string, ops map[string]float64, remove ...string) {
	t.Helper()
	if code, message := alterQuotas(t, c, entity, ops, remove...); code != 0 {
		t.Fatalf("%s: error code %d, %s", entity, code, message)
	}
}

// Clients over their quota are throttled and lose nothing. Others are not.
func TestQuotasInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		var limited, free throttles
		c := h.Client(t, kgo.ClientID("limited"), kgo.WithHooks(&limited), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer c.Close()
		other := h.Client(t, kgo.ClientID("free"), kgo.WithHooks(&free), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer other.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		setQuotas(t, other, "client-id=limited", map[string]float64{"producer_byte_rate": 1000, "consumer_byte_rate": 1000, "controller_mutation_rate": 1})

		value := strings.Repeat("x", 9000)
		simulator.Produce(t, c, "t", 1, value)
		if d := limited.take(); d != 0 {
			t.Errorf("throttled for %v within the quota", d)
		}
		began := time.Now()
		simulator.Produce(t, c, "t", 1, value)
		if d := limited.take(); d < 8*time.Second || d > 9*time.Second { // 18 kB instead of 10 in 10 s
			t.Errorf("throttled for %v", d)
		}
		simulator.Produce(t, other, "t", 1, value)
		if free.take() != 0 || time.Since(began) > time.Second {
			t.Errorf("another client is throttled")
		}
		simulator.Produce(t, c, "t", 1, value)
		if waited := time.Since(began); waited < 8*time.Second {
			t.Errorf("the next records took %v", waited)
		}

		consumer := h.Client(t, kgo.ClientID("limited"), kgo.WithHooks(&limited), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
		defer consumer.Close()
		limited.take()
		began = time.Now()
		for n := 0; n < 4; {
			fetches := consumer.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			n += fetches.NumRecords()
		}
		if d, took := limited.take(), time.Since(began); d == 0 || took < 20*time.Second {
			t.Errorf("36 kB were consumed in %v, throttled for %v", took, d)
		}

		// controller_mutation_rate
		create := func(name string, partitions int32) (code int16, throttled int32) {
			t.Helper()
			req := kmsg.NewPtrCreateTopicsRequest()
			req.TimeoutMillis = 10_000
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
			req.Topics = append(req.Topics, topic)
			resp, err := req.RequestWith(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			return resp.Topics[0].ErrorCode, resp.ThrottleMillis
		}
		if code, throttled := create("a", 16); code != 0 || throttled != 0 { // 11 tokens
			t.Errorf("the first topic: error code %d, throttled for %d ms", code, throttled)
		}
		if code, throttled := create("b", 1); code != kerr.ThrottlingQuotaExceeded.Code || throttled < 4900 || throttled > 5000 {
			t.Errorf("the second topic: error code %d, throttled for %d ms", code, throttled)
		}
		if code, throttled := create("b", 1); code != 0 || throttled != 0 {
			t.Errorf("the second topic after the pause: error code %d, throttled for %d ms", code, throttled)
		}
	})
}

func TestDescribeAndAlterClientQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		for _, e := range []struct {
			entity string
			ops    map[string]float64
		}{
			{"user=alice", map[string]float64{"producer_byte_rate": 1024, "request_percentage": 12.5}},
			{"user=<default>", map[string]float64{"consumer_byte_rate": 7}},
			{"client-id=app user=alice", map[string]float64{"controller_mutation_rate": 3}},
			{"user=alice client-id=<default>", map[string]float64{"producer_byte_rate": 2}},
			{"client-id=app", map[string]float64{"producer_byte_rate": 3}},
			{"ip=10.0.0.1", map[string]float64{"connection_creation_rate": 4}},
			{"ip=<default>", map[string]float64{"connection_creation_rate": 5}},
		} {
			setQuotas(t, c, e.entity, e.ops)
		}
		describe := func(strict bool, components ...string) []string {
			t.Helper()
			req := kmsg.NewPtrDescribeClientQuotasRequest()
			req.Strict = strict
			for _, text := range components {
				kind, name, _ := strings.Cut(text, "=")
				component := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, MatchType: kmsg.QuotasMatchTypeExact, Match: &name}
				switch name {
				case "<default>":
					component.MatchType, component.Match = kmsg.QuotasMatchTypeDefault, nil
				case "*":
					component.MatchType, component.Match = kmsg.QuotasMatchTypeAny, nil
				}
				req.Components = append(req.Components, component)
			}
			resp, err := req.RequestWith(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			if resp.ErrorCode != 0 {
				return []string{kerr.TypedErrorForCode(resp.ErrorCode).Message + ": " + *resp.ErrorMessage}
			}
			var found []string
			for _, e := range resp.Entries {
				text := ""
				for _, p := range e.Entity {
					name := "<default>"
					if p.Name != nil {
						name = *p.Name
					}
					text += p.Type + "=" + name + " "
				}
				for _, v := range e.Values {
					text += v.Key + " "
				}
				found = append(found, strings.TrimSpace(text))
			}
			slices.Sort(found)
			return found
		}
		const (
			alice, others  = "user=alice producer_byte_rate request_percentage", "user=<default> consumer_byte_rate"
			aliceApp       = "user=alice client-id=app controller_mutation_rate"
			aliceOthers    = "user=alice client-id=<default> producer_byte_rate"
			app            = "client-id=app producer_byte_rate"
			address, anyIP = "ip=10.0.0.1 connection_creation_rate", "ip=<default> connection_creation_rate"
		)
		for _, test := range []struct {
			strict     bool
			components []string
			want       []string
		}{
			{false, nil, []string{alice, others, aliceApp, aliceOthers, app, address, anyIP}},
			{true, nil, nil},
			{true, []string{"user=alice"}, []string{alice}},
			{false, []string{"user=alice"}, []string{alice, aliceApp, aliceOthers}},
			{false, []string{"user=*"}, []string{alice, others, aliceApp, aliceOthers}},
			{true, []string{"user=*", "client-id=*"}, []string{aliceApp, aliceOthers}},
			{false, []string{"user=alice", "client-id=<default>"}, []string{aliceOthers}},
			{false, []string{"client-id=app"}, []string{aliceApp, app}},
			{true, []string{"client-id=app"}, []string{app}},
			{false, []string{"ip=10.0.0.1"}, []string{address}},
			{true, []string{"ip=*"}, []string{address, anyIP}},
			{false, []string{"user=nobody"}, nil},
			{false, []string{"user=alice", "user=bob"}, []string{"INVALID_REQUEST: Duplicate user filter component entity type"}},
			{false, []string{"user=alice", "ip=*"}, []string{"INVALID_REQUEST: Invalid entity filter component combination, IP filter component should not be used with user or clientId filter component."}},
			{false, []string{"group=g"}, []string{"UNSUPPORTED_VERSION: Custom entity type 'group' not supported"}},
		} {
			slices.Sort(test.want)
			if got := describe(test.strict, test.components...); !slices.Equal(got, test.want) {
				t.Errorf("%v, strict %v:\n got %q\nwant %q", test.components, test.strict, got, test.want)
			}
		}

		for _, test := range []struct {
			entity  string
			ops     map[string]float64
			message string
		}{
			{"", map[string]float64{"producer_byte_rate": 1}, "Invalid empty client quota entity"},
			{"user=", map[string]float64{"producer_byte_rate": 1}, "Empty user not supported"},
			{"nonsense=x", map[string]float64{"producer_byte_rate": 1}, "Unhandled client quota entity type: nonsense"},
			{"user=u ip=10.0.0.1", map[string]float64{"producer_byte_rate": 1}, "Invalid quota entity combination, IP entity should not be used with user/client ID entity."},
			{"ip=::1", map[string]float64{"connection_creation_rate": 1}, "%3A%3A1 is not a valid IP or resolvable host."},
			{"ip=10.0.0.1", map[string]float64{"producer_byte_rate": 1}, "Invalid configuration key producer_byte_rate"},
			{"user=u", map[string]float64{"SCRAM-SHA-256": 1}, "Invalid configuration key SCRAM-SHA-256"},
			{"user=u", map[string]float64{"producer_byte_rate": 1.5}, "Configuration producer_byte_rate must be a LONG value"},
			{"ip=10.0.0.1", map[string]float64{"connection_creation_rate": 3e9}, "Configuration connection_creation_rate must be a INT value"},
		} {
			if code, message := alterQuotas(t, c, test.entity, test.ops); code != kerr.InvalidRequest.Code || message != test.message {
				t.Errorf("%q %v: error code %d, %q", test.entity, test.ops, code, message)
			}
		}

		// What was removed leaves no node.
		for _, entity := range []string{"client-id=app user=alice", "user=alice client-id=<default>", "user=alice", "user=<default>", "client-id=app", "ip=10.0.0.1", "ip=<default>"} {
			setQuotas(t, c, entity, nil, "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate")
		}
		if left, err := b.Parts().ZK.Configs.QuotaEntities(t.Context()); err != nil || len(left) > 0 {
			t.Errorf("%v is left, %v", left, err)
		}
	})
}
