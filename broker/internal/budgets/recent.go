package budgets

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// This file finds the budgets that gracchus doctor reports. Usage.Full counts a budget's shortages since the start, and
// Usage.Waited adds up the waits. The monitor samples these counters at a fixed interval, and judges their differences.

const (
	// interval is the time between two samples. Each interval is judged by itself, so that quiet times do not hide a bad
	// interval in an average.
	interval      = 30 * time.Second
	keptIntervals = int(diagnose.BudgetPeriod / interval)

	// A busy broker often makes work wait for a moment. The waits of an interval count only if their mean and their total reach these.
	leastMeanWait  = 100 * time.Millisecond
	leastTotalWait = 5 * time.Second
)

// Start begins to sample the usages, for Recent.
func (m *Monitor) Start(context.Context) error {
	m.sample(time.Now())
	m.sampler.Go(func(ctx context.Context) { async.Every(ctx, interval, m.sample) })
	return nil
}

// Stop ends the sampling.
func (m *Monitor) Stop(ctx context.Context) error { return m.sampler.StopWithin(ctx) }

func (m *Monitor) sample(time.Time) {
	usages := m.usages()
	m.mu.Lock()
	defer m.mu.Unlock()
	expired := max(len(m.samples)-keptIntervals, 0)
	m.samples = append(m.samples[expired:], usages)
}

// Recent returns the budgets that were so full in the last diagnose.BudgetPeriod that clients have noticed it.
func (m *Monitor) Recent() []diagnose.FullBudget {
	m.mu.Lock()
	samples := m.samples // safe to read without the lock, because the method sample never changes an element
	m.mu.Unlock()

	var full []diagnose.FullBudget
	for _, current := range m.usages() {
		b, described := sizing.Named(current.Name) // the budget's texts and thresholds; b.Waits says whether it makes work wait
		hasOwnCheck := b.Check != ""               // another check of doctor reports this budget
		if !described || hasOwnCheck {
			continue
		}
		found := diagnose.FullBudget{
			Name:   b.Name,
			What:   b.What,
			Limit:  b.Unit.Format(current.Limit),
			Waits:  b.Waits,
			Effect: b.WhenFull,
			Advice: b.Advice,
		}
		// Most budgets are reported for their shortages. A budget with ByUse refuses nothing, and is reported if its use exceeds
		// the limit now. For example, a cluster can have more partitions than this broker's memory suffices for as the controller.
		switch {
		case !b.ByUse:
			found.Times, found.Waited = harmfulShortages(b, historyOf(current, samples))
		case current.Used > current.Limit:
			found.Needed = b.Unit.Format(current.Used)
		}
		if found.Times > 0 || found.Needed != "" {
			full = append(full, found)
		}
	}
	return full
}

// historyOf returns the usages of one budget in the samples, and then its present one.
func historyOf(current budget.Usage, samples [][]budget.Usage) []budget.Usage {
	var history []budget.Usage
	for _, sample := range samples {
		history = append(history, usageOf(sample, current.Name))
	}
	return append(history, current)
}

// usageOf returns the usage of the budget with this name. If there is none, the component that owns the budget had not started
// at the time of the sample, and the result is zero.
func usageOf(usages []budget.Usage, name string) budget.Usage {
	i, found := search(usages, name)
	if !found {
		return budget.Usage{}
	}
	return usages[i]
}

type shortages struct {
	count  int64
	waited time.Duration // the sum of their waits
}

func (s *shortages) add(more shortages) {
	s.count += more.count
	s.waited += more.waited
}

// fullPeriod is a run of consecutive intervals in which a budget was full.
type fullPeriod struct {
	length time.Duration
	shortages
}

// harmfulShortages adds up the shortages of the periods that have lasted longer than b.HarmlessFor.
func harmfulShortages(b sizing.Budget, history []budget.Usage) (times int64, waited time.Duration) {
	var harmful shortages
	for _, p := range fullPeriods(b, history) {
		if p.length > b.HarmlessFor {
			harmful.add(p.shortages)
		}
	}
	return harmful.count, harmful.waited
}

// fullPeriods returns the periods in which a budget was so full that clients have noticed it.
func fullPeriods(b sizing.Budget, history []budget.Usage) (periods []fullPeriod) {
	var current fullPeriod
	for i := 1; i < len(history); i++ {
		begin, end := history[i-1], history[i]
		inInterval := shortages{count: end.Full - begin.Full, waited: end.Waited - begin.Waited}
		// If long-running work holds the whole budget, no shortage shows yet, because a wait is counted only when it ends.
		mayHideWaits := b.Waits && inInterval.count == 0 && end.Used >= end.Limit
		switch {
		case isNoticeable(b, inInterval):
			current.length += interval
			current.add(inInterval)
		case mayHideWaits:
			current.length += interval
		case current.length > 0:
			periods = append(periods, current)
			current = fullPeriod{}
		}
	}
	if current.length > 0 {
		periods = append(periods, current)
	}
	return periods
}

// isNoticeable reports whether clients notice the shortages that a budget had in one interval. If the budget makes work wait,
// the waits must be long. If it refuses work, the refusals must be more than b.HarmlessRate a second.
func isNoticeable(b sizing.Budget, s shortages) bool {
	if b.Waits {
		return s.waited >= max(leastTotalWait, time.Duration(s.count)*leastMeanWait)
	}
	return s.count > b.HarmlessRate*int64(interval/time.Second)
}
