package storage

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// WriteMetrics writes the metrics of log directories and of the cleaner. It does not access a disk.
// Package replica writes those of the logs.
func (s *Store) WriteMetrics(w *metrics.Writer) {
	offline := 0
	w.Family("kafka_log_logmanager_logdirectoryoffline", metrics.GaugeKind, "1 if the log directory has failed.")
	for _, d := range s.Directories {
		failed := int64(0)
		if !d.online() {
			failed = 1
			offline++
		}
		w.Int(failed, "logDirectory", d.path)
	}
	w.Gauge("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that have failed.", int64(offline))

	// The histograms have nanoseconds. Quantiles divides them by one of these units.
	const millisecond, second = float64(time.Millisecond), float64(time.Second)
	var syncs []*metrics.Histogram
	for _, d := range s.Directories {
		syncs = append(syncs, &d.syncTimes)
	}
	w.Family("kafka_log_logflushstats_logflushrateandtimems", metrics.GaugeKind,
		"Time that an fsync of a file takes, in ms, in the last minutes.")
	all := s.recentSyncs.Of(time.Now(), syncs...) // the recent fsyncs of all directories together
	w.Quantiles(all, millisecond)
	w.Counter("kafka_log_logflushstats_logflushrateandtimems_count_total", "Number of fsyncs of files.", int64(all.Total))
	w.Family("gracchus_log_directory_write_seconds", metrics.GaugeKind, "Time that a write to a file takes, in the last minutes.")
	for _, d := range s.Directories {
		w.Quantiles(d.writeTimes.Recent(), second, "logDirectory", d.path)
	}
	w.Family("gracchus_log_directory_sync_seconds", metrics.GaugeKind, "Time that an fsync of a file takes, in the last minutes.")
	for _, d := range s.Directories {
		w.Quantiles(d.syncTimes.Recent(), second, "logDirectory", d.path)
	}
	w.Family("gracchus_log_directory_set_aside_bytes", metrics.GaugeKind,
		"Size of the files with committed records that truncations have set aside.")
	for _, d := range s.Directories {
		w.Int(d.aside.size(), "logDirectory", d.path)
	}
	s.writeJournals(w)
	s.writeDamage(w)
	s.writeCleaner(w)
}

func (s *Store) writeJournals(w *metrics.Writer) {
	w.Family("gracchus_journal_sync_seconds", metrics.GaugeKind,
		"Time that a write and sync of the journal takes, in the last minutes. Acknowledgements wait for it.")
	for _, d := range s.Directories {
		w.Quantiles(d.journal.SyncTimes.Recent(), float64(time.Second), "logDirectory", d.path)
	}
	w.Family("gracchus_journal_used_bytes", metrics.GaugeKind, "Part of the journal that is in use. A trim begins at half of its capacity.")
	for _, d := range s.Directories {
		used, _ := d.journal.Fill()
		w.Int(used, "logDirectory", d.path)
	}
	w.Family("gracchus_journal_capacity_bytes", metrics.GaugeKind, "Size to which the journal can grow.")
	for _, d := range s.Directories {
		_, capacity := d.journal.Fill()
		w.Int(capacity, "logDirectory", d.path)
	}
	w.Family("gracchus_journal_overflows_total", metrics.CounterKind,
		"Appends that have found no room in the journal, and have waited for a sync of their log instead.")
	for _, d := range s.Directories {
		w.Int(d.journal.Overflows.Value(), "logDirectory", d.path)
	}
}

func (s *Store) writeCleaner(w *metrics.Writer) {
	status := s.cleaner.Status()
	uncleanable := map[string]int64{}
	for _, u := range status.Uncleanable {
		uncleanable[u.Dir]++
	}
	w.Family("kafka_log_logcleanermanager_uncleanable_partitions_count", metrics.GaugeKind,
		"Partitions that cannot be compacted because of their content.")
	for _, d := range s.Directories {
		w.Int(uncleanable[d.path], "logDirectory", d.path)
	}
	w.Gauge("kafka_log_logcleanermanager_max_dirty_percent",
		"Dirty part of the log that needs compaction most, in percent.", int64(100*status.DirtiestRatio))
}
