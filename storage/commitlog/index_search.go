package commitlog

import (
	"slices"
	"sort"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file searches an index with few reads. The file is read in blocks of blockSize bytes. A search has up to three steps:
//
//  1. It looks at the newest entries, which are still in memory (the "tail").
//  2. It reads one block near the result of the previous search, because most readers move forward.
//  3. It finds the right block by a binary search over the first entries of all blocks, and reads that block.
//
// Step 3 caches those first entries in indexFile.firsts. Once that cache exists, searches skip step 2.

// search finds the last entry for which below(entry) is true, copies it to dst and returns its number, or −1 if there is
// none. That callback compares an entry with what the caller looks for, such as an offset. The entries are sorted, so it must be true
// up to some entry, and false for all later ones.
func (x *indexFile) search(below func(entry []byte) bool, dst []byte) (int, error) {
	if _, err := x.len(); err != nil { // sets x.count on first use
		return -1, err
	}
	x.removeMu.RLock()
	defer x.removeMu.RUnlock()
	i, inFile := x.searchTail(below, dst)
	if i >= 0 {
		return i, nil
	}
	if inFile == 0 { // the tail has all entries, so there is nothing else to search
		return -1, nil
	}
	file, err := x.file.acquire()
	if err != nil {
		return -1, err
	}
	defer x.file.release()
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	i, err = x.searchFile(file, inFile, below, block, dst)
	if err == nil {
		x.lastFound.Store(int32(max(i, 0)))
	}
	return i, err
}

// searchTail is step 1. It returns i = −1 if the result is not in the tail. inFile is the number of entries before the tail.
func (x *indexFile) searchTail(below func(entry []byte) bool, dst []byte) (i, inFile int) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	inFile = x.entriesInFile()
	if len(x.tail) == 0 || !below(x.tail[:x.width]) {
		return -1, inFile
	}
	i = searchEntries(x.tail, x.width, below)
	copy(dst, x.tail[i*x.width:][:x.width])
	return inFile + i, inFile
}

// searchFile searches the first inFile entries, which are in the file. The caller holds removeMu.
func (x *indexFile) searchFile(file vfs.File, inFile int, below func(entry []byte) bool, block *[blockSize]byte, dst []byte) (int, error) {
	perBlock := blockSize / x.width
	firsts := x.firsts.Load()
	if firsts == nil {
		// This is step 2.
		lookBack := perBlock / 8 // the block begins a little before the last result, and mostly covers what follows it
		near := max(0, min(int(x.lastFound.Load()), inFile)-lookBack)
		i, final, err := x.searchBlock(file, near, inFile, below, block, dst)
		if err != nil {
			return -1, err
		}
		if final { // no other block can have the result
			return i, nil
		}
		x.firsts.CompareAndSwap(nil, new(blockFirsts))
		firsts = x.firsts.Load()
	}
	// This is step 3.
	blockCount := (inFile + perBlock - 1) / perBlock
	found, err := x.findBlock(file, firsts, blockCount, below, block[:x.width])
	if err != nil || found < 0 {
		return -1, err
	}
	i, _, err := x.searchBlock(file, found*perBlock, inFile, below, block, dst)
	return i, err
}

// findBlock returns the number of the last block for whose first entry below is true, or −1. entry is a buffer for one entry.
func (x *indexFile) findBlock(file vfs.File, firsts *blockFirsts, blockCount int, below func([]byte) bool, entry []byte) (int, error) {
	perBlock := blockSize / x.width
	lo, hi := 0, blockCount
	for lo < hi {
		mid := lo + (hi-lo)/2
		known := firsts.get(mid, entry)
		if !known {
			if err := readPadded(file, entry, int64(mid*perBlock*x.width)); err != nil {
				return -1, err
			}
			firsts.put(mid, entry)
		}
		if below(entry) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1, nil
}

// searchBlock searches only the block of entries that begins with entry number start. final is false if the true result might be
// outside that block.
func (x *indexFile) searchBlock(
	file vfs.File, start, inFile int, below func(entry []byte) bool, block *[blockSize]byte, dst []byte,
) (i int, final bool, err error) {
	end := min(start+blockSize/x.width, inFile)
	if start >= end {
		return -1, false, nil
	}
	entries := block[:(end-start)*x.width]
	if err := readPadded(file, entries, int64(start*x.width)); err != nil {
		return -1, false, err
	}
	if !below(entries[:x.width]) {
		return -1, start == 0, nil // the result can only be before this block, and nothing is before entry 0
	}
	i = searchEntries(entries, x.width, below)
	copy(dst, entries[i*x.width:][:x.width])
	// If the last entry of the block was found, the true result may be in the next block, unless the file ends here.
	final = start+i+1 < end || end == inFile
	return start + i, final, nil
}

// searchEntries returns the number of the last entry for which below(entry) is true. That must hold for entry 0. The result is thus
// the first i for which below(entry i+1) is false, or else the last entry.
func searchEntries(entries []byte, width int, below func([]byte) bool) int {
	return sort.Search(len(entries)/width-1, func(i int) bool { return !below(entries[(i+1)*width:][:width]) })
}

// blockFirsts remembers the first entries of the blocks of an index that searches have read. With
// them a search reads only one block, wherever its entry is. The cache takes at most 1/300 of the file's size.
type blockFirsts struct {
	mu      sync.Mutex
	entries []byte // by block. Zeros mean that the entry is unknown.
}

// get copies the first entry of a block to dst, if it is known.
func (f *blockFirsts) get(block int, dst []byte) (known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := block * len(dst)
	if at >= len(f.entries) {
		return false
	}
	copy(dst, f.entries[at:])
	return slices.Max(dst) != 0
}

func (f *blockFirsts) put(block int, entry []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := block * len(entry)
	if missing := at + len(entry) - len(f.entries); missing > 0 {
		f.entries = append(f.entries, make([]byte, missing)...)
	}
	copy(f.entries[at:], entry)
}
