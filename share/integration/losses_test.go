package integration

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

func TestRetentionUnderAQueueWithoutWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, log := simulator.NewHost(), &simulator.Log{}
		h.Logger = slog.New(slog.NewTextHandler(log, nil))
		b := h.Start(t, map[string]string{"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "jobs", 1, map[string]string{"retention.ms": "120000"})
		simulator.Produce(t, c, "jobs", 1, "a", "b", "c", "d")
		for group, offset := range map[string]int64{"behind": 1, "done": 4} {
			var start kadm.Offsets
			start.AddOffset("jobs", 0, offset, -1)
			if _, err := kadm.NewClient(c).AlterShareGroupOffsets(t.Context(), group, start); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Minute)

		var out strings.Builder
		w := metrics.NewWriter(&out)
		b.Parts().QueueLosses.WriteMetrics(w)
		const want = `gracchus_share_lag_deleted{group="behind",topic="jobs"} 3` + "\n" + `gracchus_share_lag_deleted{group="done",topic="jobs"} 0`
		if err := w.Flush(); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("the metrics are %q, error %v", &out, err)
		}
		losses := regexp.MustCompile(`.*has removed records.*`).FindAllString(log.String(), -1)
		if len(losses) != 1 || !strings.Contains(losses[0], "group=behind partition=jobs-0 records=3 workers=0") {
			t.Errorf("the log should name the loss of the group \"behind\" once:\n%s", log)
		}
	})
}
