package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// txnIndex lists the transactions whose ABORT marker is in this segment, in the order of the
// markers. The file is created with the first entry. On a full disk, entries wait in memory until there is
// space or the segment is sealed. After a crash the active segment's index is rebuilt.
//
// Concurrency: one appender, many readers. mu guards the fields below it.
type txnIndex struct {
	file cachedFile // use it only between acquire (or create) and release

	mu sync.Mutex
	// hasFile is true if the start has found the file, or if a write or truncation has succeeded. The file may be empty.
	hasFile bool
	// fileEntries is the number of entries in the file, or txnCountFromFileSize. A failed write can leave further bytes after them.
	fileEntries int
	// tail has the entries that are not in the file yet. Readers use it after they have released mu,
	// so its bytes are never overwritten.
	tail []byte
}

// txnCountFromFileSize means that the file is as the start has found it, so its size gives the number of entries.
const txnCountFromFileSize = -1

// init sets up the index of the segment that begins at base. exists says whether its file exists.
func (x *txnIndex) init(dir *logDir, base int64, exists bool) {
	x.file.init(dir, base, txnSuffix)
	x.hasFile = exists
	if exists {
		x.fileEntries = txnCountFromFileSize
	}
}

// exists reports whether the index has a file, or entries in memory.
func (x *txnIndex) exists() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.hasFile || len(x.tail) > 0
}

// addCompleted is add for a transaction that the producers' state has just ended.
func (x *txnIndex) addCompleted(t *producerstate.CompletedTxn) error {
	return x.add(AbortedTxn{
		ProducerID:       t.ProducerID,
		FirstOffset:      t.FirstOffset,
		LastOffset:       t.LastOffset,
		LastStableOffset: t.LastStableOffset,
	})
}

// add appends an entry. A full disk is no error: the entry then stays in tail.
func (x *txnIndex) add(t AbortedTxn) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	// Clip makes append copy the slice. Otherwise, after a truncation, it could overwrite entries that a reader still uses.
	x.tail = appendTxn(slices.Clip(x.tail), t)
	err := x.flushLocked()
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// hasUnwritten reports whether some entries are only in memory. The file may not exist then.
func (x *txnIndex) hasUnwritten() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.tail) > 0
}

// flush writes the entries that are only in memory.
func (x *txnIndex) flush() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.flushLocked()
}

// flushLocked is flush for a caller that holds mu.
func (x *txnIndex) flushLocked() error {
	if len(x.tail) == 0 {
		return nil
	}
	file, err := x.file.create()
	if err != nil {
		return err
	}
	defer x.file.release()
	n, err := x.countFileEntries(file)
	if err != nil {
		return err
	}
	x.fileEntries = n // a full disk may take a part of tail, and the next write must begin at the same position
	if _, err := file.WriteAt(x.tail, int64(n*txnEntrySize)); err != nil {
		return err
	}
	x.hasFile = true
	x.fileEntries = n + len(x.tail)/txnEntrySize
	x.tail = nil
	return nil
}

// countFileEntries returns the number of entries in the file. The caller holds mu.
func (x *txnIndex) countFileEntries(file vfs.File) (int, error) {
	if x.fileEntries != txnCountFromFileSize {
		return x.fileEntries, nil
	}
	size, err := file.Size()
	return int(size) / txnEntrySize, err
}

// truncate removes the transactions whose marker is at offset or above.
func (x *txnIndex) truncate(offset int64) error {
	if !x.exists() {
		return nil
	}
	keep := 0
	err := x.each(func(i int, t AbortedTxn) bool {
		if t.LastOffset >= offset {
			return false
		}
		keep = i + 1
		return true
	})
	if err != nil {
		return err
	}
	return x.truncateEntries(keep)
}

// truncateEntries keeps the first n entries.
func (x *txnIndex) truncateEntries(n int) error {
	if !x.exists() {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if n == 0 { // drop the entries in memory even if the file cannot be read below
		x.tail = nil
	}
	file, err := x.file.acquire()
	if errors.Is(err, fs.ErrNotExist) {
		x.tail = x.tail[:n*txnEntrySize] // no file, so all entries are here
		return nil
	}
	if err != nil {
		return err
	}
	defer x.file.release()
	inFile, err := x.countFileEntries(file)
	if err != nil {
		return err
	}
	keptInFile := min(n, inFile)
	if n > inFile { // keep the beginning of tail, too
		x.tail = x.tail[:(n-inFile)*txnEntrySize]
	} else {
		x.tail = nil
	}
	x.fileEntries = keptInFile
	x.hasFile = true
	return file.Truncate(int64(keptInFile * txnEntrySize))
}
