package commitlog

import (
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file removes entries from an offset index or a time index. The newest entries are in memory, in x.tail. Each removal also drops
// x.firsts, the cache of the searches.

// lockForRemoval waits for all searches, and takes mu. It returns the function that undoes this.
func (x *indexFile) lockForRemoval() (unlock func()) {
	x.removeMu.Lock()
	x.mu.Lock()
	return func() {
		x.mu.Unlock()
		x.removeMu.Unlock()
	}
}

// truncateEntries keeps the first n entries.
func (x *indexFile) truncateEntries(n int) error {
	unlock := x.lockForRemoval()
	defer unlock()
	x.firsts.Store(nil)
	if n == 0 {
		x.count = 0 // no entry is kept, so the index need not be loaded
		x.tail = nil
	} else if _, err := x.load(); err != nil {
		return err
	}
	inFile := x.entriesInFile()
	if n > inFile { // only entries in tail are removed
		x.tail = x.tail[:(n-inFile)*x.width]
	} else {
		x.tail = x.tail[:0]
	}
	x.count = n
	return x.file.truncate(int64(min(n, inFile) * x.width))
}

// keepWhile truncates the index at the first entry that the function valid rejects, and returns the number of
// entries kept. It is for an index of which only the beginning can be trusted after a crash.
func (x *indexFile) keepWhile(valid func(entry []byte) bool) (n int, err error) {
	unlock := x.lockForRemoval()
	defer unlock()
	file, room, err := x.open()
	if err != nil {
		return 0, err
	}
	defer x.file.release()
	n, err = x.countValid(file, room, valid)
	if err != nil {
		return 0, err
	}
	x.count = n
	x.tail = nil
	x.firsts.Store(nil)
	return n, file.Truncate(int64(n * x.width))
}

// countValid counts the entries before the first one that is not valid, in a file that has room for this many.
func (x *indexFile) countValid(file vfs.File, room int, valid func(entry []byte) bool) (n int, err error) {
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	perBlock := blockSize / x.width
	for n < room {
		entries := block[:min(perBlock, room-n)*x.width]
		if err := readFull(file, entries, int64(n*x.width)); err != nil {
			return 0, err
		}
		for entry := range slices.Chunk(entries, x.width) {
			if !valid(entry) {
				return n, nil
			}
			n++
		}
	}
	return n, nil
}

// reset empties the index, whatever the file contains.
func (x *indexFile) reset() error {
	unlock := x.lockForRemoval()
	defer unlock()
	x.count = 0
	x.tail = x.tail[:0]
	x.firsts.Store(nil)
	file, err := x.file.create()
	if err != nil {
		return err
	}
	defer x.file.release()
	return file.Truncate(0)
}

// resetLater empties the index without opening its file, which must exist. The next flush or seal truncates the file. It is for a
// log whose recovery point is 0. A crash before the truncation does no harm, because the recovery of such a log trusts no index
// entry.
func (x *indexFile) resetLater() {
	unlock := x.lockForRemoval()
	defer unlock()
	x.count = 0
	x.tail = nil
	x.stale = true
	x.firsts.Store(nil)
}

// restartInMemory empties the index and removes its file. Further entries stay in memory until
// seal writes a file with all of them. A crash thus cannot leave an incomplete file. Recovery uses this to rebuild an
// index below the recovery point, because the next recovery would trust such a file without a check.
func (x *indexFile) restartInMemory() error {
	unlock := x.lockForRemoval()
	defer unlock()
	x.inMemory = true
	x.count = 0
	x.tail = nil
	x.firsts.Store(nil)
	return x.file.remove()
}
