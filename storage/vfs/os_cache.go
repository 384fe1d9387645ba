package vfs

import (
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

// Consumers and followers that are caught up read what was written a moment ago. It is in the
// page cache, so the read only copies memory. Such reads bypass the Go scheduler; see package
// nowait. All other calls may wait for the disk, and the scheduler has to know about them.
// Otherwise one disk that hangs stops the whole process: garbage collection could not run, and
// a processor would be blocked. Even the following calls may wait, although they seem not to need the disk:
//
//   - Writes to the page cache wait while the file system is frozen, its journal is full, or too
//     much data waits for the disk. Only some file systems support writes that do not wait, and
//     even these wait while they are frozen.
//   - A read with RWF_NOWAIT does not wait for the data. But it starts to read ahead, and for that
//     waits for the file's metadata and a place in the disk's queue.
//   - A read stores the access time in the inode and may wait for the journal, unless the file was
//     opened with O_NOATIME.
//
// So a read bypasses the scheduler only if it is small, its bytes were written recently, and the file has O_NOATIME. Other reads also
// try the page cache first, but tell the scheduler; see readCached.

const (
	maxCachedRead = 64 << 10 // in bytes; larger reads gain nothing if they bypass the scheduler
	// cachedFor is how long written data is sure to be in the page cache.
	cachedFor = 10 * time.Second
)

// ReadAt first reads what is in the page cache, and then the rest with a normal read. Before that read waits for the disk,
// yield.BeforeDiskRead wakes another thread, so that network requests are still noticed meanwhile.
func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	n := 0
	if len(p) > 0 && !f.cacheReadsUnsupported.Load() {
		var err error
		n, err = f.readCached(p, off)
		switch {
		case err == syscall.EOPNOTSUPP: // this file system cannot read from the cache alone, so do not try again
			f.cacheReadsUnsupported.Store(true)
		case n < len(p):
			yield.BeforeDiskRead()
		}
	}
	if n == len(p) {
		return n, nil
	}
	// An error of the cached read is ignored. If it is a real one, the normal read returns it too.
	m, err := f.File.ReadAt(p[n:], off+int64(n))
	return n + m, err
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	sysmon.Enter() // keeps the Go runtime's monitoring thread awake, because waking it for each write is costly
	n, err := f.write(p, off)
	if err == nil && !f.cacheReadsUnsupported.Load() {
		f.recentWrites.add(off)
	}
	return n, err
}

// recentWrites knows from which offset on a file was written recently, if the file grows at its
// end. Those bytes are still in the page cache.
type recentWrites struct {
	from  atomic.Int64 // everything from here on was written at since or later
	since atomic.Int64 // in nanoseconds after processBegan; 0: never written
}

// processBegan lies one second before the start of the process, so that the value 0 of recentWrites.since is free to mean "never".
var processBegan = time.Now().Add(-time.Second)

// add records a write at off. It starts the recent range again at off when the range is half of cachedFor old, so that the
// range does not expire while the file is being written. It also does so if the write is before the range.
func (w *recentWrites) add(off int64) {
	now := int64(time.Since(processBegan))
	since := w.since.Load()
	outdated := since == 0 || now-since > int64(cachedFor)/2
	if outdated || off < w.from.Load() {
		w.since.Store(0) // so that concurrent readers do not combine the old time with the new offset
		w.from.Store(off)
		w.since.Store(now)
	}
}

func (w *recentWrites) contains(off int64) bool {
	since := w.since.Load()
	if since == 0 || off < w.from.Load() {
		return false
	}
	age := int64(time.Since(processBegan)) - since
	return age < int64(cachedFor)
}

// readCached reads as much of p as is in the page cache.
func (f *osFile) readCached(p []byte, off int64) (int, error) {
	f.fdMu.RLock()
	defer f.fdMu.RUnlock()
	if len(p) <= maxCachedRead && f.recentWrites.contains(off) {
		return nowait.Pread(uintptr(f.fd), p, off) // bypasses the scheduler
	}
	return preadCached(uintptr(f.fd), p, off) // tells the scheduler
}
