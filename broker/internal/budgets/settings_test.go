package budgets

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

func TestWarnsOfSettingsAboveTheHeap(t *testing.T) {
	const heapBytes = 96 << 20
	var m Monitor
	m.Add(func() []budget.Usage {
		return []budget.Usage{
			{Name: "compaction_keys", Limit: 128 << 20},
			{Name: "remote_reads", Limit: 16 << 20},
			{Name: "share_sessions", Limit: 2 * heapBytes}, // a count
		}
	})
	var log strings.Builder
	m.WarnOfSettingsAbove(heapBytes, slog.New(slog.NewTextHandler(&log, nil)))
	if said := log.String(); strings.Count(said, "\n") != 1 || !strings.Contains(said, `setting=log.cleaner.dedupe.buffer.size value="128 MiB"`) {
		t.Errorf("the log has %q, want one warning about the memory for keys", said)
	}
}
