package storage

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Intervals for which Kafka has no setting.
const (
	// checkpointDelay delays the update of the checkpoints after a deletion, so that deleting a
	// thousand partitions one by one writes the files only a few times.
	checkpointDelay = time.Second
	// urgentDelay delays a requested update of the high watermarks and of the doubts file. Thousands of logs can lose their
	// doubts one after the other, and should share one write.
	urgentDelay = 50 * time.Millisecond
	// purgeInterval is how often the logs remove deleted segments whose file.delete.delay.ms is
	// over.
	purgeInterval = 10 * time.Second
	// trimCheckInterval is how often the journal checks whether it has become idle.
	trimCheckInterval = 10 * time.Second
	// fullCheckInterval is how often a full directory is checked for free space.
	fullCheckInterval = time.Second
	// fullRetentionInterval is how often retention runs while a directory is full. Uploads to tiered storage, DeleteRecords and
	// new settings can make segments deletable, but the space is not freed until retention runs.
	fullRetentionInterval = 5 * time.Second
)

// task is periodic work of a directory.
type task struct {
	every time.Duration // ≤ 0: only on request
	next  time.Time     // zero: not scheduled
	run   func(now time.Time) error
}

// request schedules the task to run after delay, unless it is scheduled already.
func (t *task) request(delay time.Duration) {
	if t.next.IsZero() {
		t.next = time.Now().Add(delay)
	}
}

// after returns the time d from now, or zero if d is not positive.
func after(now time.Time, d time.Duration) time.Time {
	if d <= 0 {
		return time.Time{}
	}
	return now.Add(d)
}

// maintenance is the periodic work of one directory. It writes checkpoints, removes deleted files,
// expires producers, and finds out when a full disk has space again. It belongs to the goroutine
// that calls run.
type maintenance struct {
	dir            *directory
	table          *logTable
	doubts         *Doubts
	cfg            *Config
	retainSoon     func() // requests a run of retention, to free space
	spaceAvailable func() // retries the creation of partitions that a full disk has prevented
}

func (s *Store) newMaintenance(d *directory) maintenance {
	return maintenance{
		dir:            d,
		table:          s.table,
		doubts:         &s.Doubts,
		cfg:            &s.cfg,
		retainSoon:     s.cleaner.RetainSoon,
		spaceAvailable: s.Placement.retryCreations,
	}
}

// maintenanceTasks are the tasks of one directory.
type maintenanceTasks struct {
	all []*task // in the order in which they run if several are due

	// These tasks have no interval. They are scheduled when they are needed.
	updateCheckpoints, saveUrgent, removeDeleted, freeSpace, retryWhileFull *task
}

func (m maintenance) newTasks(now time.Time) maintenanceTasks {
	d, cfg := m.dir, m.cfg
	t := maintenanceTasks{
		updateCheckpoints: &task{run: func(time.Time) error { return d.checkpoints.updateAll() }},
		saveUrgent:        &task{run: m.saveUrgent},
		removeDeleted:     &task{run: func(now time.Time) error { return d.removeDeleted(now, cfg.FileDeleteDelay()) }},
		freeSpace:         &task{run: m.freeSpace},
		retryWhileFull:    &task{run: m.retryWhileFull},
	}
	periodic := func(every time.Duration, run func(time.Time) error) *task {
		return &task{every: every, next: after(now, every), run: run}
	}
	checkpoint := func(kind checkpointKind, every, initialDelay time.Duration) *task {
		update := func(time.Time) error { return d.checkpoints.updateIfMoved(kind) }
		return &task{every: every, next: after(now, initialDelay+every), run: update}
	}
	t.all = []*task{
		checkpoint(highWatermarks, cfg.HWCheckpointInterval, 0),
		checkpoint(recoveryPoints, cfg.RecoveryCheckpointInterval, cfg.InitialTaskDelay),
		checkpoint(logStarts, cfg.StartCheckpointInterval, cfg.InitialTaskDelay),
		periodic(cfg.ProducerExpirationCheck, m.expireProducers),
		periodic(purgeInterval, func(now time.Time) error { return m.purgeSegments(now, purgeOnlyDue) }),
		periodic(purgeInterval, d.aside.expire),
		periodic(trimCheckInterval, d.trimJournal),
		t.updateCheckpoints, t.saveUrgent, t.removeDeleted, t.freeSpace, t.retryWhileFull,
	}
	return t
}

// run works until ctx ends or the directory fails. It sleeps until the earliest task is due, and runs all that are due. A request on
// a channel only schedules its task.
func (m maintenance) run(ctx context.Context) {
	d := m.dir
	tasks := m.newTasks(time.Now())
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		_, tasks.removeDeleted.next = d.removals.peek(m.cfg.FileDeleteDelay()) // when the oldest deleted partition may be removed
		if d.space.full.Load() {
			tasks.freeSpace.request(fullCheckInterval)
			tasks.retryWhileFull.request(fullRetentionInterval)
		}
		if due := earliest(tasks.all); due.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(due))
		}
		select {
		case <-ctx.Done():
			return
		case <-d.checkpointRequest:
			tasks.updateCheckpoints.request(checkpointDelay)
		case <-d.urgentSaveRequest:
			tasks.saveUrgent.request(urgentDelay)
		case <-d.space.becameFull:
			m.retainSoon()
		case <-timer.C:
			if dirFailed := m.runDue(tasks.all, time.Now()); dirFailed {
				return
			}
		}
	}
}

// runDue runs the tasks that are due. It stops at an error if the directory is offline.
func (m maintenance) runDue(tasks []*task, now time.Time) (dirFailed bool) {
	for _, t := range tasks {
		if t.next.IsZero() || t.next.After(now) {
			continue
		}
		t.next = after(now, t.every)
		err := t.run(now)
		switch {
		case err == nil:
		case !m.dir.online(): // the Monitor logs the failure
			return true
		case vfs.IsNoSpace(err): // logged when the directory became full
		default:
			m.dir.logger.Error("maintenance of a log directory failed", "dir", m.dir.path, "err", err)
		}
	}
	return false
}

func (m maintenance) saveUrgent(time.Time) error {
	if err := m.doubts.save(m.dir); err != nil {
		return err
	}
	return m.dir.checkpoints.updateIfMoved(highWatermarks)
}

// earliest returns the time of the next task, or zero if none is scheduled.
func earliest(tasks []*task) time.Time {
	var first time.Time
	for _, t := range tasks {
		if !t.next.IsZero() && (first.IsZero() || t.next.Before(first)) {
			first = t.next
		}
	}
	return first
}

func (m maintenance) expireProducers(now time.Time) error {
	for _, pl := range m.table.logsIn(m.dir) {
		pl.log.Producers.Expire(now, m.cfg.ProducerExpiration())
	}
	return nil
}
