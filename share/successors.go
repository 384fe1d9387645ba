package share

import (
	"slices"

	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// findSuccessors looks behind the records that a read has found expired or removed. It adds their successors to found, as far
// as these have expired or were removed too. The caller holds p.acquiring.
func (p *partition) findSuccessors(log *commitlog.Log, a *machine.Acquirable, found *machine.Found, rules *queue.Rules) {
	if !rules.OrderByKey || !slices.ContainsFunc(found.Ranges, queue.LogRange.Undeliverable) {
		return
	}
	var successors []Range
	p.apply(func(m *stateMachine) { successors = m.Successors(a, found.Ranges, p.input()) })
	// The first record to deliver ends the search, because later ones are hardly older. After an error, the
	// successors take their turns, and a fetch reports it.
	_ = p.reader.eachRun(log, a, successors, rules, func(run queue.LogRange) bool {
		if run.Undeliverable() {
			found.Successors = append(found.Successors, run)
		}
		return run.Undeliverable()
	})
}

// eachRun passes the runs of some ranges to visit, until that returns false. The ranges are in order.
func (rd *logReader) eachRun(log *commitlog.Log, a *machine.Acquirable, ranges []Range, rules *queue.Rules, visit func(queue.LogRange) bool) error {
	rd.begin(log, a, rules)
	defer rd.finish()
	for _, r := range ranges {
		for r.First <= r.Last {
			if _, ok, err := rd.seekNear(r.First, r.Len()); err != nil || !ok {
				return err
			}
			run, err := rd.firstRun(r, r.Len())
			if err != nil || !visit(run) {
				return err
			}
			r.First = run.Last + 1
		}
	}
	return nil
}
