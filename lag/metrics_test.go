package lag

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

func expectSamples(t *testing.T, got []string, want ...string) {
	t.Helper()
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("no sample %q among\n%s", line, strings.Join(got[:min(len(got), 40)], "\n"))
		}
	}
}

// A leader needs two seconds for the ends of all its partitions. The first scrape has every lag.
func TestLagsOfALargeCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		for _, topic := range []string{"a", "b", "c", "d"} {
			l.create(topic, 4000, 2, 10)
			l.commit("g", topic, 4000, 3)
		}
		l.setDelay(2, 125*time.Microsecond)
		m := Metrics{Reporter: l.Reporter}
		got := slices.DeleteFunc(samples(m.Begin()), func(line string) bool { return !strings.HasPrefix(line, "kafka_consumergroup_lag ") })
		if len(got) != 16000 {
			t.Errorf("%d lags, want 16000", len(got))
		}
	})
}

// Garbage would start the collector, which delays producers. So a scrape allocates nothing for each offset.
func TestScrapesReuseTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, partitions = 100, 200
		l := newLab(t)
		l.create("t", partitions, 2, 10)
		for g := range groups {
			l.commit(fmt.Sprint("g", g), "t", partitions, 3)
		}
		m := Metrics{Reporter: l.Reporter}
		w := metrics.NewWriter(io.Discard)
		m.Begin()(w)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		m.Begin()(w)
		runtime.ReadMemStats(&after)
		if each := (after.TotalAlloc - before.TotalAlloc) / (groups * partitions); each > 12 {
			t.Errorf("a scrape allocates %d bytes for each offset", each)
		}
	})
}

// A leader is too slow for every scrape. Each scrape has the response to the one before, and says so.
func TestLateResponsesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.create("t", 1, 2, 10)
		l.commit("g", "t", 1, 3)
		l.setDelay(2, 3*time.Second)
		m := Metrics{Reporter: l.Reporter}
		expectSamples(t, samples(m.Begin()), "gracchus_consumergroup_lags_missing: 1", "gracchus_consumergroup_lags_stale: 0")
		time.Sleep(15 * time.Second)
		l.setEnd("t", 20)
		expectSamples(t, samples(m.Begin()), "kafka_consumergroup_lag_sum consumergroup g topic t: 7",
			"gracchus_consumergroup_lags_missing: 0", "gracchus_consumergroup_lags_stale: 1")
		time.Sleep(15 * time.Second)
		l.setDelay(2, 0)
		l.setEnd("t", 30)
		expectSamples(t, samples(m.Begin()), "kafka_consumergroup_lag_sum consumergroup g topic t: 27", "gracchus_consumergroup_lags_stale: 0")
	})
}

// A silent leader holds up only one scrape for long, and gets one request at a time.
func TestSilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.create("t", 1, 2, 10)
		l.commit("g", "t", 1, 3)
		l.setDelay(2, time.Hour)
		m := Metrics{Reporter: l.Reporter}
		var waits []time.Duration
		for _, pause := range []time.Duration{0, time.Second, 15 * time.Second} {
			time.Sleep(pause)
			began := time.Now()
			samples(m.Begin())
			waits = append(waits, time.Since(began))
		}
		synctest.Wait()
		if want := []time.Duration{time.Second, 0, 100 * time.Millisecond}; !slices.Equal(waits, want) || l.requests[2] != 2 {
			t.Errorf("the scrapes waited %v and sent %d requests, want %v and 2", waits, l.requests[2], want)
		}
	})
}

// If a leader does not respond in time, its latest response counts. Without one, there is no lag.
func TestMetricsWithoutResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.create("once", 1, 2, 10)
		l.create("never", 1, 3, 10)
		l.create("always", 2, 4, 4)
		l.setDelay(3, time.Hour)
		l.commit("g", "once", 1, 1)
		l.commit("g", "never", 1, 3)
		m := Metrics{Reporter: l.Reporter}
		samples(m.Begin())
		l.setDelay(2, time.Hour)
		l.commit("g", "once", 1, 3)
		l.commit("f", "always", 2, 3)
		got := strings.ReplaceAll(strings.Join(samples(m.Begin()), "\n"), "kafka_consumergroup_", "")
		const want = `gracchus_consumergroup_lags_missing: 1
gracchus_consumergroup_lags_stale: 1
current_offset consumergroup f partition 0 topic always: 3
current_offset consumergroup f partition 1 topic always: 3
current_offset consumergroup g partition 0 topic never: 3
current_offset consumergroup g partition 0 topic once: 3
current_offset_sum consumergroup f topic always: 6
current_offset_sum consumergroup g topic never: 3
current_offset_sum consumergroup g topic once: 3
lag consumergroup f partition 0 topic always: 1
lag consumergroup f partition 1 topic always: 1
lag consumergroup g partition 0 topic once: 7
lag_sum consumergroup f topic always: 2
lag_sum consumergroup g topic once: 7
kafka_consumer_lag_millis consumergroup f partition 0 topic always: 1000
kafka_consumer_lag_millis consumergroup f partition 1 topic always: 1000
kafka_consumer_lag_millis consumergroup g partition 0 topic once: 2000`
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}
