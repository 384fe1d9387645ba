package history

import (
	"context"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// fake is a broker whose counters tests set.
type fake struct {
	topics  map[string][2]int64
	lags    map[string]int64
	records int64
	produce time.Duration
	now     time.Time
	reads   int // of the lag
	*History
}

func newFake() *fake {
	f := &fake{topics: map[string][2]int64{}, lags: map[string]int64{}, produce: -1, now: time.UnixMilli(1_000_000)}
	f.History = New(Source{
		Topics: func(yield func(string, int64, int64)) int64 {
			for name, n := range f.topics {
				yield(name, n[0], n[1])
			}
			return f.records
		},
		Groups: func(context.Context) (lags map[string]int64, gone []string) {
			f.reads++
			for name := range f.groups {
				if _, exists := f.lags[name]; !exists {
					gone = append(gone, name)
				}
			}
			return f.lags, gone
		},
		Latency: func() (a, b, c time.Duration) { return f.produce, 2 * f.produce, -1 },
	})
	f.sample(1)
	return f
}

func (f *fake) sample(times int) {
	for range times {
		f.Sample(context.Background(), f.now)
		f.now = f.now.Add(Interval)
	}
}

// send lets clients send to a topic at a steady rate while samples are taken.
func (f *fake) send(topic string, bytesPerSecond int64, samples int) {
	for range samples {
		n := f.topics[topic]
		n[0] += bytesPerSecond * int64(Interval/time.Second)
		f.topics[topic] = n
		f.sample(1)
	}
}

func TestRates(t *testing.T) {
	f := newFake()
	f.send("orders", 100, 12)
	f.send("orders", 220, 6)
	for span, want := range [spanCount]string{
		"[100 100 100 100 100 100 100 100 100 100 100 100 220 220 220 220 220 220]",
		"[100 100 220]",
		"[140]", // the mean
	} {
		got := f.Topic("orders", Span(span))
		if text := fmt.Sprintf("%.0f", got.Values[0]); text != want || len(got.Times) != len(got.Values[0]) {
			t.Errorf("span %d: %s at %d times, want %s", span, text, len(got.Times), want)
		}
	}
	if got := f.Broker(Minutes).Values[BytesIn]; got[len(got)-1] != 220 {
		t.Errorf("the broker got %v", got)
	}
	if got := f.Busiest(); len(got) != 1 || got[0] != (report.Traffic{Topic: "orders", In: 220}) {
		t.Errorf("busiest: %v", got)
	}
}

// The rings must turn at the right place, and older samples must not come back.
func TestDays(t *testing.T) {
	f := newFake()
	f.send("orders", 512, pointsPerSpan*samplesPerStep[Day])
	f.sample(pointsPerSpan * samplesPerStep[Hours]) // nothing for two hours
	for span, want := range [spanCount]float64{0, 0, 512 * 110} {
		got := f.Topic("orders", Span(span))
		total := 0.0
		for _, v := range got.Values[0] {
			total += v
		}
		if len(got.Times) != pointsPerSpan || total != want {
			t.Errorf("span %d: %d points with a sum of %v, want %d with %v", span, len(got.Times), total, pointsPerSpan, want)
		}
		for i := 1; i < pointsPerSpan; i++ {
			if got.Times[i].Sub(got.Times[i-1]) != Interval*time.Duration(samplesPerStep[span]) {
				t.Fatalf("span %d: times %v and %v are neighbours", span, got.Times[i-1], got.Times[i])
			}
		}
	}
	f.sample(pointsPerSpan * samplesPerStep[Day])
	if f.History.topics["orders"].series != nil {
		t.Error("a topic that was idle for a day still takes memory")
	}
}

// A topic that was deleted and created again, or that has moved away, has no negative traffic.
func TestTopicsComeAndGo(t *testing.T) {
	f := newFake()
	f.send("orders", 100, 3)
	f.topics["orders"] = [2]int64{500, 0}
	f.sample(1)
	delete(f.topics, "orders")
	f.sample(1)
	if got := fmt.Sprint(f.Topic("orders", Minutes).Values[0]); got != "[100 100 100 50 0]" {
		t.Errorf("got %s", got)
	}
}

func TestLagAndLatency(t *testing.T) {
	f := newFake()
	f.lags["billing"] = 300
	f.produce = 2 * time.Millisecond
	f.sample(groupsEvery)
	f.lags["billing"], f.produce = 400, -1
	f.sample(groupsEvery)
	f.Lags(5, func(group string, lags []int64) {
		if got := fmt.Sprint(group, lags); got != "billing[300 300 400 400 400]" {
			t.Errorf("got %s", got)
		}
	})
	if f.reads != 3 { // one before the first sample
		t.Errorf("the lag was read %d times", f.reads)
	}
	if _, known := f.Group("unknown", Minutes); known {
		t.Error("there is no such group")
	}
	got, _ := f.Group("billing", Hours)
	if fmt.Sprint(got.Values) != "[[400]]" {
		t.Errorf("got %v, want the highest value", got.Values)
	}
	latency := f.Broker(Minutes).Values[ProduceP99]
	if v := latency[0]; math.Abs(v-0.004) > 0.004/256 || !math.IsNaN(latency[groupsEvery]) {
		t.Errorf("latency %v", latency)
	}
	delete(f.lags, "billing")
	f.sample(1)
	if _, known := f.Group("billing", Minutes); known {
		t.Error("a deleted group is still there")
	}
}

func TestSlowFirstSampleDoesNotDelayTheSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		samples := make(chan time.Time, 2)
		source := newFake().source
		source.Queues = func(context.Context) map[string]*sharestatus.Partition {
			samples <- time.Now()
			time.Sleep(Interval / 2)
			return nil
		}
		h := New(source)
		h.Start()
		defer h.Stop()
		first, second := <-samples, <-samples
		if got := second.Sub(first); got != Interval {
			t.Errorf("the second sample began %v after the first, want %v", got, Interval)
		}
	})
}

func TestPoint(t *testing.T) {
	for _, v := range []float64{0, 1, 17, 511, 512, 1e-6, 123_456_789, 9.2e18, math.MaxFloat64} {
		got := pointOf(v).value()
		if limit := min(v, math.MaxFloat32/2); math.Abs(got-limit) > limit/512 || v <= 512 && v == math.Trunc(v) && got != v {
			t.Errorf("%v became %v", v, got)
		}
	}
	if !math.IsNaN(pointOf(-1).value()) || !math.IsNaN(pointOf(math.NaN()).value()) {
		t.Error("a negative number must be unknown")
	}
}

func BenchmarkSample(b *testing.B) {
	f := newFake()
	for i := range 10_000 {
		f.topics[fmt.Sprint("topic-", i)] = [2]int64{}
	}
	for i := range 1_000 {
		f.lags[fmt.Sprint("group-", i)] = int64(i)
	}
	f.sample(1)
	for b.Loop() {
		b.StopTimer()
		for name, n := range f.topics {
			f.topics[name] = [2]int64{n[0] + 1000, n[1] + 1000}
		}
		b.StartTimer()
		f.sample(1)
	}
}
