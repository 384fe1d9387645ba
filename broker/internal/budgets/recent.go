package budgets

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

const (
	// The monitor judges each interval by itself, so that a quiet time does not hide a bad one.
	interval      = 30 * time.Second
	keptIntervals = int(diagnose.BudgetPeriod / interval)

	// A busy broker often makes work wait for a moment. The waits of an interval count only if they reach both of these.
	leastMeanWait  = 100 * time.Millisecond
	leastTotalWait = 5 * time.Second
)

// Start begins to remember the usages, for Recent.
func (m *Monitor) Start(context.Context) error {
	m.sample(time.Now())
	m.sampler.Go(func(ctx context.Context) { async.Every(ctx, interval, m.sample) })
	return nil
}

// Stop ends what Start has begun.
func (m *Monitor) Stop(ctx context.Context) error { return m.sampler.StopWithin(ctx) }

func (m *Monitor) sample(time.Time) {
	usages := m.usages()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(m.samples[max(len(m.samples)-keptIntervals, 0):], usages)
}

// Recent returns the budgets that were so full in the last diagnose.BudgetPeriod that clients have noticed it.
func (m *Monitor) Recent() []diagnose.FullBudget {
	m.mu.Lock()
	samples := m.samples // sample only appends
	m.mu.Unlock()

	var full []diagnose.FullBudget
	for _, now := range m.usages() {
		b, described := sizing.Named(now.Name)
		if !described || b.Check != "" {
			continue
		}
		found := diagnose.FullBudget{
			Name: b.Name, What: b.What, Limit: b.Unit.Format(now.Limit), Waits: b.Waits, Effect: b.WhenFull, Advice: b.Advice,
		}
		end := now
		for i := len(samples) - 1; i >= 0; i-- {
			begin := named(samples[i], now.Name)
			times, waited := end.Full-begin.Full, end.Waited-begin.Waited
			if isNoticeable(b, times, waited) {
				found.Times += times
				found.Waited += waited
			}
			end = begin
		}
		if found.Times > 0 {
			full = append(full, found)
		}
	}
	return full
}

// isNoticeable reports whether clients notice the shortages that a budget had in one interval.
func isNoticeable(b sizing.Budget, times int64, waited time.Duration) bool {
	if b.Waits {
		return waited >= max(leastTotalWait, time.Duration(times)*leastMeanWait)
	}
	return times > b.HarmlessRate*int64(interval/time.Second)
}

// named returns the usage with a name. A part that has started later had no shortages yet.
func named(usages []budget.Usage, name string) budget.Usage {
	i, found := search(usages, name)
	if !found {
		return budget.Usage{}
	}
	return usages[i]
}
