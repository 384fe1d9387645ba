package journal

import (
	"errors"
	"slices"
	"time"
)

// group collects entries.
type group struct {
	bytes []byte // as in the file; it begins with room for the header
	logs  []Log  // of each entry
	spans []Span // of each entry
}

func (g *group) add(log Log, s Span, batches []byte) {
	g.bytes = appendEntry(g.bytes, s, batches)
	g.logs = append(g.logs, log)
	g.spans = append(g.spans, s)
}

func (g *group) reset() {
	g.bytes = g.bytes[:groupHeaderSize]
	clear(g.logs)
	g.logs = g.logs[:0]
	g.spans = g.spans[:0]
}

// commitSoon starts a commit unless one is running. The caller holds mu.
func (j *Journal) commitSoon() {
	if !j.committing && !j.stopped.Load() {
		j.committing = true
		j.tasks.Go(j.commit)
	}
}

// commit writes the open group. It leaves the next group to a new goroutine, and tells the logs meanwhile. So a lone append waits
// for no further goroutine, and the disk does not wait for the responses.
func (j *Journal) commit() {
	next := j.groups.Get().(*group)
	j.mu.Lock()
	g, r, oldest := j.open, j.ring, j.trims.oldest
	j.open = next
	j.mu.Unlock()

	err := j.write(r, g, oldest)
	isWritten := err == nil
	if errors.Is(err, errNoRoom) {
		err = j.bypass(r, g, oldest)
	}
	if err != nil {
		j.fail(err)
		return
	}
	if !isWritten {
		g.reset()
	}
	for i, log := range g.logs {
		log.Journaled(g.spans[i])
	}
	j.finishCommit(r, g, oldest)
	j.cfg.Announce(g.logs)
	g.reset()
	j.groups.Put(g)
}

func (j *Journal) write(r *ring, g *group, oldest place) error {
	begun := time.Now()
	g.bytes = slices.Grow(g.bytes, blockSize) // for the padding
	if err := r.write(g.bytes, oldest); err != nil {
		return err
	}
	j.SyncTimes.Since(begun)
	return nil
}

// bypass syncs the logs of a group that has found no room. If a trim has ended, an empty group makes room for the next one.
func (j *Journal) bypass(r *ring, g *group, oldest place) error {
	j.Overflows.Add(int64(len(g.logs)))
	j.mu.Lock()
	for _, log := range g.logs {
		j.syncSoon(log)
	}
	j.mu.Unlock()
	if oldest == r.tail {
		return nil
	}
	if err := j.write(r, &group{bytes: make([]byte, groupHeaderSize)}, oldest); !errors.Is(err, errNoRoom) {
		return err
	}
	return nil
}

// finishCommit notes a group that is on the disk, and starts the work that is due. oldest is what the commit was told about the trims.
func (j *Journal) finishCommit(r *ring, g *group, oldest place) {
	j.used.Store(r.used())
	j.mu.Lock()
	defer j.mu.Unlock()
	j.wake()
	j.trims.note(g, r.head)
	if j.trims.untrimmedBytes() >= r.capacity/2 {
		j.trimSoon()
	}
	j.committing = false
	if len(j.open.logs) > 0 || j.trims.oldest != oldest {
		j.commitSoon()
	}
}
