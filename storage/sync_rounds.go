package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A "round" syncs several files of one log directory together. They share commits of the file system's journal and flushes
// of the disk's cache, which costs much less than separate syncs.

const (
	// maxSmallSync is the most unsynced bytes with which a file may join a round. A larger sync would delay the other files.
	// The caller of syncRounds.sync checks this.
	maxSmallSync = 256 << 10
	// slowRound is the longest time that the next round waits for the current one. A file that hangs thus stops no others.
	slowRound = 50 * time.Millisecond
)

// syncRounds runs the rounds of one directory. It helps when many segments are synced at the same time, as in a
// trim of the journal. A caller that is alone syncs its file at once. Other callers wait for the next round.
//
// A file never joins a round that has already begun. Its sync therefore covers everything that was written before the call.
//
// Concurrency: any goroutine may call sync. The goroutine that runs the rounds ends when nobody waits.
type syncRounds struct {
	mu      sync.Mutex
	single  bool         // a caller that was alone is syncing its file, outside of a round
	running bool         // a goroutine is running rounds, and will take the waiting files
	files   []vfs.File   // the files that wait for the next round
	results []chan error // one for each of files
}

// sync has the effect and the result of file.Sync.
func (r *syncRounds) sync(file vfs.File) error {
	r.mu.Lock()
	if !r.single && !r.running {
		r.single = true
		r.mu.Unlock()
		err := file.Sync()
		r.mu.Lock()
		r.single = false
		r.mu.Unlock()
		return err
	}
	result := make(chan error, 1)
	r.files = append(r.files, file)
	r.results = append(r.results, result)
	if !r.running {
		r.running = true
		go r.run()
	}
	r.mu.Unlock()
	return <-result
}

// run runs one round after the other, until no file waits. If a round takes longer than slowRound, another goroutine
// takes over the next rounds, and this one returns.
func (r *syncRounds) run() {
	for {
		r.mu.Lock()
		files, results := r.files, r.results
		r.files = nil
		r.results = nil
		r.running = len(files) > 0
		r.mu.Unlock()
		if len(files) == 0 {
			return
		}
		successor := time.AfterFunc(slowRound, r.run) // if the timer fires, its goroutine runs the next rounds
		vfs.SyncAll(files, func(i int, err error) { results[i] <- err })
		tookOver := !successor.Stop()
		if tookOver {
			return
		}
	}
}

// smallSyncBudget is how many more bytes can be written to a file before its next sync is too large to join a round. A newly opened
// file has no budget, because it may have any amount of unsynced data.
type smallSyncBudget struct{ bytes atomic.Int32 }

// spend counts n written bytes. To keep the int32 from overflowing, it limits n, and leaves an empty budget alone.
func (b *smallSyncBudget) spend(n int64) {
	if b.bytes.Load() > 0 {
		b.bytes.Add(-int32(min(n, maxSmallSync)))
	}
}

// beginSync refills the budget. It reports whether less than maxSmallSync bytes were written since the last one.
func (b *smallSyncBudget) beginSync() (isSmall bool) {
	remaining := b.bytes.Swap(maxSmallSync)
	return remaining > 0
}
