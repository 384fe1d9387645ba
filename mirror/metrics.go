package mirror

import (
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// WriteMetrics writes the metrics of the rounds, and of the partitions that this broker leads, unless they are promoted or fenced.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	m.writeProblems(w)
	if !w.WantsPartitions() {
		return
	}
	all := slices.DeleteFunc(m.partitions(), func(p namedPartition) bool { return p.State == mirrorstatus.Promoted || p.State == mirrorstatus.Fenced })
	if len(all) == 0 {
		return
	}
	each := func(write func(p *mirrorstatus.Partition, labels ...string)) {
		for i, p := range all {
			write(&all[i].Partition, "mirror", p.mirror, "topic", p.topic, "partition", strconv.Itoa(int(p.Partition.Partition)))
		}
	}
	w.Family("gracchus_mirror_lag_records", metrics.GaugeKind, "How many offsets the source had more in its last response. It is missing until the source has responded.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		if p.Lag() >= 0 {
			w.Int(p.Lag(), labels...)
		}
	})
	w.Family("gracchus_mirror_lag_seconds", metrics.GaugeKind, "The time since the partition last had all records of the source, or since this broker became its leader.")
	each(func(p *mirrorstatus.Partition, labels ...string) { w.Float(float64(p.LagMS)/1000, labels...) })
	w.Family("gracchus_mirror_stopped", metrics.GaugeKind, "1 if the partition has stopped following, and needs an operator.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		if p.State.NeedsOperator() || p.State == mirrorstatus.Discarding || p.State == mirrorstatus.Discarded { // only a command ends those
			w.Int(1, labels...)
		} else {
			w.Int(0, labels...)
		}
	})
	w.Family("gracchus_mirror_state", metrics.GaugeKind, "Always 1. The label has the partition's state, which says why it has stopped.")
	each(func(p *mirrorstatus.Partition, labels ...string) {
		w.Int(1, append(labels, "state", string(p.State))...)
	})
}

func (m *Manager) writeProblems(w *metrics.Writer) {
	rounds := m.lastRounds()
	if len(rounds) > 0 {
		w.Family("gracchus_mirror_problems", metrics.GaugeKind, "How many errors this broker's last comparison with the source has had: of topics, their settings, groups and ACLs.")
	}
	for mirror, r := range rounds {
		w.Int(int64(r.CountProblems()), "mirror", mirror)
	}
}
