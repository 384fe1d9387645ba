package commitlog

import (
	"sort"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// indexFile is the common part of the offset index and the time index: a file of entries of the
// same size, in ascending order.
//
// New entries are collected in memory, in the field tail. They are written when they fill a block, by flush, and when the segment
// is sealed. On a full disk they stay in memory. Losing them in a crash does no harm, because recovery rebuilds the entries from
// the recovery point on.
//
// As in Kafka, a new index has its full size (a sparse file of zeros), and is truncated when the segment is sealed or the log
// closed. The size thus means nothing after a crash. The entries end where the zeros begin.
//
// Concurrency: one appender, many readers. mu guards the fields below it that are not atomic. A search reads the file
// without mu, so that appends do not wait for that read. It holds removeMu instead, so that no entry is removed meanwhile.
type indexFile struct {
	file  cachedFile
	width int // the size of an entry in bytes
	max   int // largest number of entries

	removeMu  sync.RWMutex // held for writing while entries are removed; taken before mu
	mu        sync.RWMutex
	inMemory  bool         // during a rebuild: all entries stay in tail, and there is no file until the index is sealed
	stale     bool         // the index was emptied, but not yet its file; the next flush does that
	lastFound atomic.Int32 // the entry that the last search in the file found; a truncation can make it invalid
	count     int          // entries in the file and in tail; −1 until the method load has counted them
	tail      []byte       // the last entries, which are not in the file yet
	// firsts caches the first entry of each block of the file, to speed up searches. A search creates it when it needs it,
	// and each removal of entries sets it to nil.
	firsts atomic.Pointer[blockFirsts]
}

// create creates the file with its full size.
func (x *indexFile) create() error {
	x.count = 0
	file, err := x.file.create()
	if err != nil {
		return err
	}
	defer x.file.release()
	if err := file.Truncate(0); err != nil {
		return err
	}
	return file.Truncate(int64(x.max * x.width))
}

func (x *indexFile) len() (int, error) {
	x.mu.RLock()
	n := x.count
	x.mu.RUnlock()
	if n >= 0 {
		return n, nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.load()
}

// open returns the file, which the caller must release. room is the number of entries that fit into the file's present size.
func (x *indexFile) open() (file vfs.File, room int, err error) {
	file, err = x.file.acquire()
	if err != nil {
		return nil, 0, err
	}
	size, err := file.Size()
	if err != nil {
		x.file.release()
		return nil, 0, err
	}
	return file, int(size) / x.width, nil
}

// load finds the number of entries in the file. The caller holds mu for writing.
func (x *indexFile) load() (int, error) {
	if x.count >= 0 {
		return x.count, nil
	}
	file, room, err := x.open()
	if err != nil {
		return 0, err
	}
	defer x.file.release()
	n, err := x.countEntries(file, room)
	if err != nil {
		return 0, err
	}
	x.count = n
	return n, nil
}

// countEntries counts the entries of a file that has room for this many. They end where the zeros begin.
func (x *indexFile) countEntries(file vfs.File, room int) (int, error) {
	if room <= 1 { // a single entry may really be all zeros, such as timestamp 0 at the base offset
		return room, nil
	}
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	entry := block[:x.width]
	var readErr error // the first one; sort.Search cannot return it
	isUnused := func(i int) bool {
		if readErr == nil {
			readErr = readPadded(file, entry, int64(i*x.width))
		}
		return readErr == nil && isBlank(entry)
	}
	if !isUnused(room - 1) { // usually the entries fill the file
		return room, readErr
	}
	n := sort.Search(room-1, isUnused)
	return n, readErr
}

// entriesInFile returns the number of entries before tail. The caller holds mu.
func (x *indexFile) entriesInFile() int { return x.count - len(x.tail)/x.width }

// append adds an entry, which must be greater than the last one.
func (x *indexFile) append(entry []byte) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, err := x.load(); err != nil {
		return err
	}
	x.tail = append(x.tail, entry...)
	x.count++
	blockIsFull := len(x.tail) > blockSize-x.width
	if !blockIsFull || x.inMemory {
		return nil
	}
	err := x.flushLocked()
	if vfs.IsNoSpace(err) {
		return nil // on a full disk, the entries stay in tail
	}
	return err
}

func (x *indexFile) flush() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.flushLocked()
}

// flushLocked writes the entries that are only in memory. The caller holds mu.
func (x *indexFile) flushLocked() error {
	if x.stale {
		if err := x.file.truncate(0); err != nil {
			return err
		}
		x.stale = false
	}
	if len(x.tail) == 0 {
		return nil
	}
	file, err := x.file.acquire()
	if err != nil {
		return err
	}
	defer x.file.release()
	if _, err := file.WriteAt(x.tail, int64(x.entriesInFile()*x.width)); err != nil {
		return err
	}
	x.tail = x.tail[:0]
	return nil
}

// seal writes the entries that are only in memory, and truncates the file to its used size.
func (x *indexFile) seal() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.inMemory {
		if err := x.file.replace(x.tail); err != nil {
			return err
		}
		x.inMemory = false
		x.tail = nil
		return nil
	}
	n, err := x.load()
	if err != nil {
		return err
	}
	if err := x.flushLocked(); err != nil {
		return err
	}
	x.tail = nil
	return x.file.truncate(int64(n * x.width))
}

// read copies entry i, which must exist, to dst.
func (x *indexFile) read(i int, dst []byte) error {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.readLocked(i, dst)
}

func (x *indexFile) readLocked(i int, dst []byte) error {
	inFile := x.entriesInFile()
	if i >= inFile {
		copy(dst, x.tail[(i-inFile)*x.width:][:x.width])
		return nil
	}
	return x.file.with(func(f vfs.File) error { return readPadded(f, dst[:x.width], int64(i*x.width)) })
}

func (x *indexFile) bytes() ([]byte, error) {
	if _, err := x.len(); err != nil {
		return nil, err
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	data := make([]byte, x.entriesInFile()*x.width, x.count*x.width)
	err := x.file.with(func(f vfs.File) error { return readPadded(f, data, 0) })
	return append(data, x.tail...), err
}
