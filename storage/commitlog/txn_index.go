package commitlog

import (
	"errors"
	"hash/crc32"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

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
	// isNeeded means that a check has met a batch of a transaction in the segment.
	isNeeded atomic.Bool

	mu sync.Mutex
	// hasFile is true if the start has found the file, or if a write or truncation has succeeded. The file may be empty.
	hasFile   bool
	isDamaged bool   // a truncation has found the file changed, so checksum proves nothing
	checksum  uint32 // of the entries in the file
	// fileEntries is the number of entries in the file. A failed write can leave further bytes after them.
	fileEntries int
	// The index is known to be right about the segment's records between these relative offsets; see Reader.verifyTxns.
	verifiedFrom, verifiedTo uint32
	// tail has the entries that are not in the file yet. Readers use it after they have released mu,
	// so its bytes are never overwritten.
	tail []byte
}

// init sets up the index of the segment that begins at base. exists says whether its file exists, which load must then read.
func (x *txnIndex) init(dir *logDir, base int64, exists bool) {
	x.file.init(dir, base, txnSuffix)
	x.hasFile = exists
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
	// A full disk may take a part of tail. The next write then begins at the same position.
	if _, err := file.WriteAt(x.tail, int64(x.fileEntries*txnEntrySize)); err != nil {
		return err
	}
	x.hasFile = true
	x.fileEntries += len(x.tail) / txnEntrySize
	x.checksum = crc32.Update(x.checksum, crc32.IEEETable, x.tail)
	x.tail = nil
	return nil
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
	isDamaged := errors.Is(err, errTxnIndex)
	if err != nil && !isDamaged {
		return err
	}
	err = x.truncateEntries(keep)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.isDamaged = isDamaged // the next read reports it
	return err
}

// truncateEntries keeps the first n entries.
func (x *txnIndex) truncateEntries(n int) error {
	if !x.exists() {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.isDamaged = false
	if n == 0 { // drop the entries in memory even if the file cannot be read below
		x.tail = nil
	}
	file, err := x.file.acquire()
	if errors.Is(err, fs.ErrNotExist) {
		x.tail = x.tail[:min(n*txnEntrySize, len(x.tail))] // no file, so all entries are here
		x.fileEntries = 0
		x.checksum = 0
		return nil
	}
	if err != nil {
		return err
	}
	defer x.file.release()
	inFile := x.fileEntries
	keptInFile := min(n, inFile)
	if x.checksum, err = x.readBlocks(keptInFile, func(int, []byte) {}); err != nil {
		return err
	}
	if n > inFile { // keep the beginning of tail, too
		x.tail = x.tail[:(n-inFile)*txnEntrySize]
	} else {
		x.tail = nil
	}
	x.fileEntries = keptInFile
	x.hasFile = true
	return file.Truncate(int64(keptInFile * txnEntrySize))
}
