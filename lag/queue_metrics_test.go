package lag

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
)

// If a share coordinator does not respond in time, its latest response counts. Without one, there is no series.
func TestQueueMetricsWithoutResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var summaries poll[state.Key, state.Summary]
		// scrape gets the start offset of each partition, which ends at 10. Unknown stands for an error.
		scrape := func(starts ...int64) []string {
			q := Queue{Group: "g", Workers: 2, Lags: make([]Lag, len(starts))}
			var keys []state.Key
			lags, ends := map[state.Key]*Lag{}, map[protocol.TopicPartition]answer[int64]{}
			for n := range int32(len(starts)) {
				q.Lags[n] = Lag{Group: "g", TopicPartition: protocol.TopicPartition{Topic: "t", Partition: n}, Lag: Unknown}
				keys = append(keys, state.Key{Group: "g", Partition: n})
				lags[keys[n]], ends[q.Lags[n].TopicPartition] = &q.Lags[n], answer[int64]{value: 10, at: time.Now()}
			}
			missed := (&Reporter{View: cluster.NewView()}).completeQueues(lags, ends, summaries.ask(keys, func(keys []state.Key, respond func(state.Key, state.Summary, bool)) {
				for _, key := range keys {
					respond(key, state.Summary{StartOffset: starts[key.Partition]}, starts[key.Partition] != Unknown)
				}
			}))
			return samples(func(w *metrics.Writer) { writeQueueMetrics(w, []Queue{q}, missed) })
		}
		scrape(3, Unknown, 1)
		want := []string{
			"gracchus_share_lags_missing: 1",
			"gracchus_share_lags_stale: 1",
			"gracchus_share_workers group g: 2",
			"gracchus_share_lag group g partition 0 topic t: 7",
			"gracchus_share_lag group g partition 2 topic t: 1",
			"gracchus_share_lag_sum group g topic t: 8",
		}
		if got := scrape(Unknown, Unknown, 9); !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		scrape(3)
		if len(summaries.keys) != 1 {
			t.Errorf("%d share-partitions are remembered, want the one that is left", len(summaries.keys))
		}
	})
}
