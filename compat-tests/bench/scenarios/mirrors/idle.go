package mirrors

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const IdleName = "mirror-idle"

const FewIdleCell, ManyIdleCell = "1,000 idle partitions", "10,000 idle partitions"

// idleMirrorPeriods makes a turn last a minute. Once in that time, a mirror asks for the ends of all partitions.
const idleMirrorPeriods = 4

// IdleScenario measures a target whose partitions follow a source without producers.
func IdleScenario(b *runner.Bench) error {
	b.HeapGiB = runner.SingleHeapGiB
	for i, cell := range []struct {
		name       string
		partitions int
	}{{FewIdleCell, b.Scale.Partitions / 10}, {ManyIdleCell, b.Scale.Partitions}} {
		if !b.Wants(cell.name) {
			continue
		}
		b.Progress.At(i, 2, cell.name)
		if err := idleMirrorCell(b, cell.name, cell.partitions); err != nil {
			return err
		}
	}
	return nil
}

func idleMirrorCell(b *runner.Bench, name string, partitions int) error {
	many := setup.ManyPartitions{Each: min(partitions, 100)}
	for i := range partitions / many.Each {
		many.Topics = append(many.Topics, fmt.Sprint("idle-", i))
	}
	var all []*sites
	for _, subject := range copiers(b, name) {
		s := &sites{subject: subject, source: b.Launch(results.Ours, b.Options())}
		if err := setup.CreateTopics(s.source.Addr, many.Each, many.Topics...); err != nil {
			return err
		}
		s.startTarget(b, []flow{{name: "idle", source: s.source.Addr}})
		if err := s.copyOneEach(many); err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		all = append(all, s)
	}
	err := measureSites(b, name, results.CoreShare, max(1, b.Scale.LongRounds-1), all, func(s *sites) (results.Values, error) {
		values, err := process.IdleFor(idleMirrorPeriods*b.Scale.Periodic, s.target.Pids()...)
		return results.Values{results.CoreShare: 100 * values[results.CPUPerMinute] / 60e3}, err
	})
	if err != nil {
		return err
	}
	for _, s := range all {
		if err := s.copyOneEach(many); err != nil { // a target that has stopped would look cheap
			return fmt.Errorf("%s: %w", s.subject, err)
		}
		s.destroy()
	}
	return nil
}
