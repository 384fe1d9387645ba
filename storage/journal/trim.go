package journal

import (
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	// trimWorkers is the most logs that a trim syncs at a time. The file system combines the syncs that wait together.
	trimWorkers = 32
	// maxTrimPause is the longest pause between the syncs of a trim.
	maxTrimPause = time.Millisecond
	// maxTrimInterval applies to a journal that fills slowly.
	maxTrimInterval = 5 * time.Minute
)

// trims knows which groups are still needed, and by which logs.
type trims struct {
	logs    map[Log]struct{} // they have entries that no trim covers
	head    place            // after the last group
	oldest  place            // the logs of all earlier groups are synced
	running bool

	lastBegun   time.Time
	headAtCheck place // at the last call of TrimIfDue
}

func (t *trims) note(g *group, head place) {
	if t.logs == nil {
		t.logs = map[Log]struct{}{}
	}
	for _, log := range g.logs {
		t.logs[log] = struct{}{}
	}
	t.head = head
}

func (t *trims) untrimmedBytes() int64 { return t.head.position - t.oldest.position }

// TrimIfDue starts a trim in the background if nothing was added since the last call, or if the last trim is old. Call it regularly.
// A quiet directory then depends on nothing but Kafka's files, and the journal forgets the logs that were deleted.
func (j *Journal) TrimIfDue(now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &j.trims
	if t.head == t.headAtCheck || now.Sub(t.lastBegun) >= maxTrimInterval {
		j.trimSoon()
	}
	t.headAtCheck = t.head
}

// trimSoon starts a trim, unless one is running or the journal has no entries. The caller holds mu.
func (j *Journal) trimSoon() {
	t := &j.trims
	if t.running || len(t.logs) == 0 || j.stopped.Load() {
		return
	}
	logs, head := t.logs, t.head
	t.logs = nil
	t.running = true
	t.lastBegun = time.Now()
	j.tasks.Go(func() {
		if err := j.syncPaced(slices.Collect(maps.Keys(logs))); err != nil {
			return
		}
		j.mu.Lock()
		defer j.mu.Unlock()
		t.oldest = head
		t.running = false
		j.commitSoon() // even without entries, to free the room
	})
}

// syncPaced is SyncLogs for a trim. Its syncs delay those of the journal, for which producers wait. So it syncs only as many logs at
// a time as it must.
func (j *Journal) syncPaced(logs []Log) error {
	for done, width := 0, 1; done < len(logs); {
		next := min(done+width, len(logs))
		begun := time.Now()
		if err := j.SyncLogs(logs[done:next]); err != nil {
			return err
		}
		done = next
		if j.trimIsLate(float64(done) / float64(len(logs))) {
			width = min(2*width, trimWorkers)
		} else {
			width = max(width/2, 1)
			// A goroutine in short system calls keeps its processor, so only a pause lets that one poll the network.
			time.Sleep(min(time.Since(begun), maxTrimPause))
		}
	}
	return nil
}

// trimIsLate compares the done part of a trim with its plan: to begin when half of the ring is in use, and to end at three quarters.
func (j *Journal) trimIsLate(done float64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return float64(j.trims.untrimmedBytes()) > float64(j.ring.capacity)*(2+done)/4
}

// SyncLogs syncs many logs, and waits for that. After an error, the journal has failed or is stopped.
func (j *Journal) SyncLogs(logs []Log) error {
	async.ForEach(len(logs), trimWorkers, func(i int) {
		if j.stopped.Load() {
			return
		}
		if err := logs[i].Sync(); err != nil {
			j.fail(err)
		}
	})
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}
