package journal

// maxSyncWorkers is how many logs are synced at a time for the appends that go around the journal.
const maxSyncWorkers = 32

// syncQueue has the logs that wait for a sync of their own files.
type syncQueue struct {
	waiting []Log
	// mustSync has the logs that wait or are being synced. The value is true if no running sync covers all their appends.
	mustSync map[Log]bool
	workers  int
}

// SyncSoon syncs a log in the background, and then calls Config.Announce. It is for appends that the log has not added.
func (j *Journal) SyncSoon(log Log) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.syncSoon(log)
}

// syncSoon is SyncSoon for a caller that holds mu.
func (j *Journal) syncSoon(log Log) {
	q := &j.syncs
	if j.stopped.Load() {
		return
	}
	if q.mustSync == nil {
		q.mustSync = map[Log]bool{}
	}
	_, isKnown := q.mustSync[log]
	q.mustSync[log] = true
	if isKnown {
		return
	}
	q.waiting = append(q.waiting, log)
	if q.workers < maxSyncWorkers {
		q.workers++
		j.tasks.Go(j.runSyncs)
	}
}

func (j *Journal) runSyncs() {
	for log := j.nextToSync(); log != nil; log = j.nextToSync() {
		if err := log.Sync(); err != nil {
			j.fail(err)
			continue
		}
		j.finishSync(log)
		j.cfg.Announce([]Log{log})
	}
}

// nextToSync returns nil if the worker must end.
func (j *Journal) nextToSync() Log {
	j.mu.Lock()
	defer j.mu.Unlock()
	q := &j.syncs
	if len(q.waiting) == 0 || j.stopped.Load() {
		q.workers--
		return nil
	}
	log := q.waiting[0]
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	q.mustSync[log] = false
	return log
}

// finishSync queues the log again if it has asked for another sync meanwhile.
func (j *Journal) finishSync(log Log) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.wake()
	hasAskedAgain := j.syncs.mustSync[log]
	delete(j.syncs.mustSync, log)
	if hasAskedAgain {
		j.syncSoon(log)
	}
}
