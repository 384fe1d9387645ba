package relay_test

import (
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// scrape returns the relay's series, without the prefix of their names and the labels of the partition in-0.
func (c *cluster) scrape(query string) map[string]float64 {
	c.Helper()
	resp, err := simulator.HTTPClient(c.Dial).Get("http://" + simulator.MetricsAddress + "/metrics" + query)
	c.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	c.must(err)
	if resp.StatusCode != http.StatusOK {
		c.Fatalf("%s: %s", resp.Status, body)
	}
	series := map[string]float64{}
	for line := range strings.Lines(string(body)) {
		if line, isRelay := strings.CutPrefix(line, "gracchus_relay_"); isRelay {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			series[strings.Replace(name, `topic="in",partition="0"`, "", 1)], err = strconv.ParseFloat(value, 64)
			c.must(err)
		}
	}
	return series
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("metrics.listener", simulator.MetricsAddress)}, ".check.backoff.ms=3600000")

		timer := func() *kgo.Record { return message("t", "relay.delay.ms=3600000") }
		c.produce(action("half", "1"), timer(), timer(), action("commit", "unknown"))
		c.awaitStatus(func(p relaystatus.Partition) bool { return p.Pending() == 3 && p.Failed["unknown-id"] == 1 })
		want := map[string]float64{
			`pending_records{,state="undecided"}`: 1, `pending_records{,state="waiting"}`: 2, `pending_records{,state="ready"}`: 0,
			`overdue_seconds{}`: 0, `paused{}`: 0, `failed_total{,error="unknown-id"}`: 1,
		}
		var got map[string]float64
		defer func() { t.Logf("the last scrape has %v", got) }()
		poll.Until(c, "the metrics", func() bool { got = c.scrape(""); return maps.Equal(got, want) })

		c.alter("in", ".dedup.window.ms=3600000")
		poll.Until(c, "the count of duplicates", func() bool { _, shown := c.scrape("")["duplicates_total{}"]; return shown })
		c.produce(message("a", "relay.dedup.id=a"), message("b", "relay.dedup.id=a"))
		poll.Until(c, "a duplicate", func() bool { return c.scrape("")["duplicates_total{}"] == 1 })

		_, err := c.admin.DeleteTopic(c.ctx, "failed")
		c.must(err)
		c.produce(action("commit", "a"), action("commit", "b"), action("commit", "c"), action("commit", "d"))
		poll.Until(c, "the metrics of a blocked target", func() bool {
			got = c.scrape("")
			return got[`pending_records{,state="ready"}`] == 4 && got["overdue_seconds{}"] >= 0.2
		})
		if overdue := got["overdue_seconds{}"]; overdue > 180 { // the time limit of the test
			t.Errorf("overdue by %v seconds", overdue)
		}
		if left := c.scrape("?partitions=false"); len(left) > 0 {
			t.Errorf("without partitions: %v", left)
		}
	})
}
