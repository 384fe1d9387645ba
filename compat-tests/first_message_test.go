package compat

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// BenchmarkFirstMessage measures what a test with a fresh broker waits for: kcat produces to a new
// topic, and then reads the record as the first member of the first group. Each time includes
// kcat's start and exit. The aim for both is 100 ms. Run it on an idle machine:
//
//	go -C compat-tests test -run '^$' -bench FirstMessage -benchtime 20x .
//
// librdkafka 2.0.2 pauses by itself before it looks up where to start: for 100 ms with
// auto.offset.reset, and often for 500 ms with -o beginning. So only "offset 0" measures the broker.
func BenchmarkFirstMessage(b *testing.B) {
	b.Run("offset 0", func(b *testing.B) { firstMessage(b, "-o", "0") })
	b.Run("auto.offset.reset", func(b *testing.B) { firstMessage(b, "-X", "auto.offset.reset=earliest") })
}

// firstMessage measures with a consumer that has these arguments for its start.
func firstMessage(b *testing.B, start ...string) {
	kcat := harness.Fetch(b, "kcat")
	times := map[string][]time.Duration{}
	for b.Loop() {
		broker := harness.StartGracchus(b, harness.Options{Properties: []string{"metrics.listener=off"}})
		measure := func(what, input string, args ...string) string {
			cmd := exec.Command(kcat, append([]string{"-b", broker.Addr}, args...)...)
			cmd.Stdin = strings.NewReader(input)
			began := time.Now()
			out := harness.Run(b, time.Minute, cmd)
			times[what] = append(times[what], time.Since(began))
			return out
		}
		measure("message", "x\n", "-P", "-t", "new")
		if got := measure("group", "", slices.Concat(start, []string{"-G", "first", "-c", "1", "-q", "new"})...); got != "x\n" {
			b.Fatalf("the group read %q, want the record", got)
		}
		broker.StopCleanly(b)
	}
	b.ReportMetric(0, "ns/op")
	for what, all := range times {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds()*1e3, what+"-median-ms")
		b.ReportMetric(all[len(all)-1].Seconds()*1e3, what+"-max-ms")
	}
}
