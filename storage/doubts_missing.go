package storage

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// missingLogs is what the broker's start has shown about logs that are not here. Only the controller knows which logs should be.
// It does not change after the start.
type missingLogs struct {
	// mayLackDisk means that a log directory is new, was set back or has left log.dirs, or that it may have lost logs without a trace.
	// Any log may have been there.
	mayLackDisk bool
	afterReboot bool // the host has rebooted without a clean stop, which may explain a missing log
	// limits has Evidence.Limit for the logs that are missing, but have left a "trace": an entry in a checkpoint or doubts
	// file. If all disks are here, any other log was never created, or had acknowledged nothing.
	limits map[protocol.TopicPartition]int64
	// lostOtherwise has the logs that this reboot cannot have removed: they had synced records, or were damaged before.
	lostOtherwise map[protocol.TopicPartition]bool
}

// noteDirectory must be called before the directory's doubts are saved. mayLackLogs is another cause of mayLackDisk.
func (m *missingLogs) noteDirectory(dir *directory, uncleanReboot, mayLackLogs bool) {
	history, err := dir.history()
	mayBeNew := err != nil || history == NeverLoaded
	m.mayLackDisk = m.mayLackDisk || mayBeNew || mayLackLogs
	m.afterReboot = m.afterReboot || uncleanReboot
}

// findLimits looks for the traces of missing logs. saved has the doubts of earlier starts.
func (m *missingLogs) findLimits(l *loader, saved map[protocol.TopicPartition]Evidence) {
	m.limits = map[protocol.TopicPartition]int64{}
	m.lostOtherwise = map[protocol.TopicPartition]bool{}
	note := func(tp protocol.TopicPartition, limit int64) {
		if l.table.get(tp) == nil {
			m.limits[tp] = max(m.limits[tp], limit)
		}
	}
	for tp, e := range saved {
		note(tp, e.Limit)
		if e.isLossWithoutReboot() {
			m.lostOtherwise[tp] = true
		} else if e.AfterReboot && l.table.get(tp) == nil {
			m.afterReboot = true
		}
	}
	for tp := range l.notDurable {
		note(tp, replicastatus.NoLimit)
	}
	for dir, offsets := range l.onDisk {
		if !dir.online() {
			continue
		}
		for tp, synced := range offsets[recoveryPoints] {
			if synced > 0 && l.table.get(tp) == nil {
				m.lostOtherwise[tp] = true
			}
		}
		for tp := range offsets[highWatermarks] {
			note(tp, boundOfProvenLoss(dir, saved[tp].Limit, l.checkpointedEnd(dir, tp)))
		}
	}
}

func (m *missingLogs) mayExist() bool { return m.mayLackDisk || m.afterReboot || len(m.limits) > 0 }

func (m *missingLogs) evidence(tp protocol.TopicPartition) Evidence {
	limit, hasTrace := m.limits[tp]
	if m.mayLackDisk && !hasTrace {
		return Evidence{Doubt: replicastatus.Missing, Limit: replicastatus.NoLimit}
	}
	return Evidence{Doubt: replicastatus.Missing, AfterReboot: m.afterReboot && !m.lostOtherwise[tp], Limit: limit}
}
