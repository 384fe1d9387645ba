package storage

import (
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func (s *Store) writeDamage(w *metrics.Writer) {
	current := s.Damage.currentByDirectory()
	w.Family("gracchus_log_directory_damage", metrics.GaugeKind,
		"Damaged parts of files. The state is found until the repair, and unrepairable if no replica has the records intact.")
	for _, d := range s.Directories {
		counts := map[replicastatus.DamageState]int64{}
		for _, damage := range current[d] {
			counts[damage.State]++
		}
		for _, state := range []replicastatus.DamageState{replicastatus.DamageFound, replicastatus.DamageUnrepairable} {
			w.Int(counts[state], "logDirectory", d.path, "state", string(state))
		}
	}
	dirs := s.Scrubber.Directories()
	w.Family("gracchus_log_directory_damage_incidents", metrics.GaugeKind, "Separate events that have damaged files in the last 30 days.")
	for _, d := range dirs {
		w.Int(int64(d.Incidents), "logDirectory", d.Path)
	}
	w.Family("gracchus_log_directory_scrubbed_timestamp_seconds", metrics.GaugeKind,
		"Unix time at which the scrubber last ended a check of all logs, or 0.")
	for _, d := range dirs {
		w.Int(max(d.Checked.Unix(), 0), "logDirectory", d.Path)
	}
	w.Family("gracchus_log_directory_scrub_overdue", metrics.GaugeKind, "1 if no check of all logs has ended for two periods.")
	for _, d := range dirs {
		w.Int(metrics.OneIf(d.Overdue), "logDirectory", d.Path)
	}
	w.Family("gracchus_log_directory_scrub_bytes_total", metrics.CounterKind, "Bytes that the scrubber has read.")
	for _, one := range s.Scrubber.dirs {
		w.Int(one.readBytes.Load(), "logDirectory", one.dir.path)
	}
}
