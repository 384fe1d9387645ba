// Package budgets collects the usage of a broker's budgets, for the metrics and for the command gracchus doctor. Package
// sizing describes each budget, and derives its limit from the host.
//
// Package budget defines what a shortage is. Here it is also a shortage if work has got less than it wanted.
package budgets

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// Monitor knows the parts that have budgets. The zero value is ready, and safe for concurrent use.
type Monitor struct {
	sampler async.Group // the goroutine that fills samples; see recent.go

	mu      sync.Mutex
	sources []func() []budget.Usage
	samples [][]budget.Usage // the usages at the beginning of each recent interval, the oldest first
}

// Add adds the budgets of a part. source returns their present usages, and must not block. Several goroutines may call source at
// once, also after the part has stopped. Each name needs a description in sizing.Budgets. Usages with the same name are merged:
// their counters are added, and the highest limit and use are kept.
func (m *Monitor) Add(source func() []budget.Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sources = append(m.sources, source)
}

// usages returns one usage for each name, sorted by name.
func (m *Monitor) usages() []budget.Usage {
	m.mu.Lock()
	sources := m.sources
	m.mu.Unlock()

	var merged []budget.Usage
	for _, source := range sources {
		for _, u := range source() {
			i, found := search(merged, u.Name)
			if !found {
				merged = slices.Insert(merged, i, u)
				continue
			}
			merged[i].Merge(u)
		}
	}
	return merged
}

func search(sorted []budget.Usage, name string) (i int, found bool) {
	return slices.BinarySearchFunc(sorted, name, func(u budget.Usage, name string) int { return cmp.Compare(u.Name, name) })
}

// Settings returns the limit in effect of each budget that a broker setting can override, by the name of that setting.
func (m *Monitor) Settings() map[string]int64 {
	limits := map[string]int64{}
	for _, u := range m.usages() {
		b, _ := sizing.Named(u.Name)
		if b.Setting != "" {
			limits[b.Setting] = u.Limit
		}
	}
	return limits
}

// WarnOfSettingsAbove logs each setting that gives a budget more memory than the whole heap has. Such a setting often comes from
// the file of a larger broker. A process that the system kills cannot log the cause anymore.
func (m *Monitor) WarnOfSettingsAbove(heapBytes int64, logger *slog.Logger) {
	for _, u := range m.usages() {
		b, _ := sizing.Named(u.Name)
		isSettableMemory := b.Setting != "" && b.Unit == sizing.Bytes
		if isSettableMemory && u.Limit > heapBytes {
			logger.Warn("a setting allows more memory than the heap has, so the system may kill the broker under load; "+
				"remove the setting, or give the broker more memory",
				"setting", b.Setting, "value", sizing.Bytes.Format(u.Limit), "heap limit", sizing.Bytes.Format(heapBytes))
		}
	}
}

// WriteMetrics writes the metrics of all budgets.
func (m *Monitor) WriteMetrics(w *metrics.Writer) {
	usages := m.usages()
	w.Family("gracchus_budget_limit", metrics.GaugeKind, "The size of a budget, in bytes or as a count.")
	for _, u := range usages {
		w.Int(u.Limit, "budget", u.Name)
	}
	w.Family("gracchus_budget_used", metrics.GaugeKind, "The part of a budget that is in use, in the unit of its limit.")
	for _, u := range usages {
		w.Int(u.Used, "budget", u.Name)
	}
	w.Family("gracchus_budget_full_total", metrics.CounterKind,
		"How often work has waited, was refused or got less, because a budget was full.")
	for _, u := range usages {
		w.Int(u.Full, "budget", u.Name)
	}
	w.Family("gracchus_budget_wait_seconds_total", metrics.CounterKind,
		"The sum of the times that work has waited for a budget. A budget for which no work waits lacks this series.")
	for _, u := range usages {
		b, _ := sizing.Named(u.Name)
		if b.Waits {
			w.Float(u.Waited.Seconds(), "budget", u.Name)
		}
	}
}
