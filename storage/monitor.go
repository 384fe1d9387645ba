package storage

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Monitor handles log directories that fail or hang, and tells its subscribers. One goroutine handles
// failures, and another one checks the writes. Subscribers are called without locks.
//
// The Monitor only logs a directory that hangs. It tells the subscribers once that directory is stalled.
type Monitor struct {
	dirs         Directories
	table        *logTable
	failed       chan *directory // directories that have just failed; it has room for all, so a send never blocks
	stallTimeout time.Duration   // 0 means that a directory never counts as stalled

	onFailure   subscribers[func(dir string, partitions []protocol.TopicPartition)]
	onAllFailed subscribers[func(error)]
	onStall     subscribers[func(dir string, stalled bool, partitions []protocol.TopicPartition)]
}

// OnDirFailure calls f when a log directory has gone offline, with the partitions in it. For a
// directory that failed during start-up, f is called after Start. Call OnDirFailure before
// Start. f is called by one goroutine at a time.
func (m *Monitor) OnDirFailure(f func(dir string, partitions []protocol.TopicPartition)) {
	m.onFailure.add(f)
}

// OnAllFailed calls f when the last log directory has gone offline. The broker must end then.
// Call it before Start.
func (m *Monitor) OnAllFailed(f func(error)) { m.onAllFailed.add(f) }

func (m *Monitor) run(ctx context.Context) {
	// Check at a fraction of slowWrite and of stallTimeout, so that a hang or a stall is noticed without much delay.
	interval := slowWrite / 2
	if m.stallTimeout > 0 {
		interval = min(interval, max(m.stallTimeout/4, time.Millisecond))
	}
	stop := repeat(interval, m.checkWrites)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-m.failed:
			m.handleFailure(d)
		}
	}
}

// handleFailure removes the logs of a failed directory from the Store. The directory itself has
// returned errors for every operation since it failed.
func (m *Monitor) handleFailure(d *directory) {
	d.logger.Error("log directory has failed and is offline", "dir", d.path, "err", d.cause())
	gone, partitions := m.table.removeLogsOf(d)
	for _, f := range m.onFailure.all() {
		f(d.path, partitions)
	}
	// Close the logs in the background: closing waits for operations that are under way, and those may hang.
	d.running.Go(func() {
		d.journal.Stop()
		for _, pl := range gone {
			pl.log.Abandon()
		}
		d.removals.abandonOpenLogs()
		d.release()
	})
	if err := m.dirs.requireOnline(); err != nil {
		for _, f := range m.onAllFailed.all() {
			f(err)
		}
	}
}

// OnStall calls f with the partitions of a log directory that has completed no write for
// gracchus.log.dir.stall.timeout.ms, and again when it recovers. Call it before Start. f must
// not block.
func (m *Monitor) OnStall(f func(dir string, stalled bool, partitions []protocol.TopicPartition)) {
	m.onStall.add(f)
}

// checkWrites finds the directories that hang, and those that work again.
func (m *Monitor) checkWrites(now time.Time) {
	for d := range m.dirs.online() {
		hungBefore := d.Hangs()
		stalledOrRecovered := d.writes.update(now, m.stallTimeout)
		if !hungBefore && d.Hangs() {
			pending, _ := d.writes.slots.count()
			d.logger.Warn("log directory hangs: its partitions wait until a write completes", "dir", d.path, "writes", pending)
		}
		d.writes.logSlow(now, d.logger, d.path)
		if stalledOrRecovered {
			m.stallChanged(d)
		}
	}
}

func (m *Monitor) stallChanged(d *directory) {
	stalled := d.Stalled()
	if stalled {
		d.logger.Error("log directory has completed no write for too long: other in-sync replicas should lead its partitions",
			"dir", d.path, "gracchus.log.dir.stall.timeout.ms", m.stallTimeout.Milliseconds())
	} else {
		d.logger.Info("log directory completes writes again and is back in use", "dir", d.path)
	}
	var partitions []protocol.TopicPartition
	for _, pl := range m.table.logsIn(d) {
		partitions = append(partitions, pl.tp)
	}
	for _, f := range m.onStall.all() {
		f(d.path, stalled, partitions)
	}
}
