package main

import "fmt"

const mirrorIdle = "mirror-idle"

const fewIdleCell, manyIdleCell = "1,000 idle partitions", "10,000 idle partitions"

// idleMirrorPeriods makes a turn last a minute. Once in that time, a mirror asks for the ends of all partitions.
const idleMirrorPeriods = 4

const coreShare = "cpu % of a core"

// mirrorIdleScenario measures a target whose partitions follow a source without producers.
func mirrorIdleScenario(b *bench) error {
	b.heapGiB = singleHeapGiB
	for i, cell := range []struct {
		name       string
		partitions int
	}{{fewIdleCell, b.scale.partitions / 10}, {manyIdleCell, b.scale.partitions}} {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(i, 2, cell.name)
		if err := idleMirrorCell(b, cell.name, cell.partitions); err != nil {
			return err
		}
	}
	return nil
}

func idleMirrorCell(b *bench, name string, partitions int) error {
	many := manyPartitions{each: min(partitions, 100)}
	for i := range partitions / many.each {
		many.topics = append(many.topics, fmt.Sprint("idle-", i))
	}
	var all []*sites
	for _, subject := range b.copiers(name) {
		s := &sites{subject: subject, source: b.launch(ours, b.options())}
		if err := createTopics(s.source.Addr, many.each, many.topics...); err != nil {
			return err
		}
		s.startTarget(b, []flow{{name: "idle", source: s.source.Addr}})
		if err := s.copyOneEach(many); err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		all = append(all, s)
	}
	err := measureSites(b, name, coreShare, max(1, b.scale.long-1), all, func(s *sites) (Values, error) {
		values, err := idleFor(idleMirrorPeriods*b.scale.periodic, s.target.pids()...)
		return Values{coreShare: 100 * values[cpuPerMinute] / 60e3}, err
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
