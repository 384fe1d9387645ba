package mirror

import (
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// WriteMetrics writes the metrics of the mirrors, and of their partitions that this broker leads. It leaves out promoted and
// fenced partitions, which copy nothing.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	m.writeProblems(w)
	m.writeCopies(w)
	if !w.WantsPartitions() { // this scrape leaves out the metrics of single partitions
		return
	}
	all := slices.DeleteFunc(m.partitions(), func(p namedPartition) bool {
		return p.State == mirrorstatus.Promoted || p.State == mirrorstatus.Fenced
	})
	if len(all) == 0 {
		return
	}
	// each calls write for every partition, with its labels. The values belong to the metric of the last call of w.Family.
	each := func(write func(p *mirrorstatus.Partition, labels ...string)) {
		for i, p := range all {
			write(&all[i].Partition, "mirror", p.mirror, "topic", p.topic, "partition", strconv.Itoa(int(p.Partition.Partition)))
		}
	}
	w.Family("gracchus_mirror_lag_records", metrics.GaugeKind, "How many offsets the source had more in its last response. "+
		"It is missing until the source has responded.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		if p.Lag() >= 0 {
			w.Int(p.Lag(), labels...)
		}
	})
	w.Family("gracchus_mirror_lag_seconds", metrics.GaugeKind, "The time since the partition last had all records of the source, "+
		"or since this broker became its leader.")
	each(func(p *mirrorstatus.Partition, labels ...string) { w.Float(float64(p.LagMS)/1000, labels...) })
	w.Family("gracchus_mirror_stopped", metrics.GaugeKind, "1 if the partition has stopped following, and needs an operator.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		// An operator can make a partition discard the records that the source lacks. During and after that, the partition
		// copies nothing until the operator runs a further command.
		discards := p.State == mirrorstatus.Discarding || p.State == mirrorstatus.Discarded
		w.Int(metrics.OneIf(p.State.NeedsOperator() || discards), labels...)
	})
	w.Family("gracchus_mirror_stalled", metrics.GaugeKind, "1 if the partition is behind, and has stood still for 30 seconds. "+
		"Waiting for its turn does not count.")
	each(func(p *mirrorstatus.Partition, labels ...string) { w.Int(metrics.OneIf(p.Stalled), labels...) })
	w.Family("gracchus_mirror_state", metrics.GaugeKind, "Always 1. The label has the partition's state, which says why it has stopped.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		w.Int(1, append(labels, "state", string(p.State))...)
	})
}

// writeCopies writes whether each mirror is set to copy new topics, and ACLs.
func (m *Manager) writeCopies(w *metrics.Writer) {
	defined := m.cfg.Topics.Mirrors.All()
	if len(defined) > 0 {
		w.Family("gracchus_mirror_copies", metrics.GaugeKind, "1 if the mirror is set to copy `new-topics` or `acls`. "+
			"A switch turns both off.")
	}
	for name, d := range defined {
		copiesNewTopics := d.Topics != mirrorconfig.Pattern{} // the pattern selects the topics of the source to copy
		w.Int(metrics.OneIf(copiesNewTopics), "mirror", name, "what", "new-topics")
		w.Int(metrics.OneIf(d.ACLs), "mirror", name, "what", "acls")
	}
}

// writeProblems writes the number of errors in each mirror's last round.
func (m *Manager) writeProblems(w *metrics.Writer) {
	rounds := m.lastRounds()
	if len(rounds) > 0 {
		w.Family("gracchus_mirror_problems", metrics.GaugeKind, "How many errors this broker's last comparison with the source "+
			"has had: of topics, their settings, groups and ACLs.")
	}
	for mirror, r := range rounds {
		w.Int(int64(r.CountProblems()), "mirror", mirror)
	}
}
