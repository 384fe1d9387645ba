package commitlog

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// FileCache limits the number of open file descriptors of all logs together. A broker may have
// ten thousand partitions with three files per segment, most of them idle.
//
// The cache can share its descriptors with network connections (see [FileBudget]). It closes idle
// files when connections need more, because a file can be opened again, but a connection cannot.
//
// Concurrency: acquiring and releasing an open file only touches the file's own atomic counter.
// mu guards the ring and the counts, and is not held while files are opened or closed.
type FileCache struct {
	budget FileBudget
	// excess is by how much open files and connections together exceed the limit budget.Shared, or 0. It is above 0 only if all
	// files were in use when another one was opened. It changes with mu held.
	excess atomic.Int64
	// reopened counts the files that were needed again after the cache had closed them.
	reopened budget.Shortages

	mu           sync.Mutex
	ring         fileRing  // the open files; it chooses which one to close
	open         int       // the files in the ring, plus those that are being opened
	connections  int       // the descriptors that connections have borrowed; at most budget.Shared − budget.MinFiles
	lastIdleScan time.Time // when the method exceeds last looked for idle files
}

// FileBudget divides the descriptors of a process between log files and connections.
type FileBudget struct {
	// MaxFiles limits the open files. It is exceeded only if more files are in use at once, because those are never closed.
	MaxFiles int
	// Shared is the number of descriptors for files and connections together.
	Shared int
	// MinFiles is the part of Shared that connections never get.
	MinFiles int
	// MaxExcess is by how much files in use and connections together are allowed to exceed Shared before appends wait.
	MaxExcess int
}

// NewFileCache returns a cache with a fixed limit of open files. It shares no descriptors with connections.
func NewFileCache(max int) *FileCache {
	return NewSharedFileCache(FileBudget{MaxFiles: max, Shared: math.MaxInt})
}

// NewSharedFileCache returns a cache that shares descriptors with connections.
func NewSharedFileCache(b FileBudget) *FileCache { return &FileCache{budget: b} }

// Budget returns the limits of the cache.
func (c *FileCache) Budget() FileBudget { return c.budget }

// Budgets returns, for the metrics, the number of open log files and their limit.
func (c *FileCache) Budgets() []budget.Usage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return []budget.Usage{c.reopened.Usage("log_files", int64(c.budget.MaxFiles), int64(c.open))}
}

// Borrow takes a descriptor for a connection, and closes an idle file if necessary. It returns
// false if connections have their whole share, or all other descriptors belong to files in use.
func (c *FileCache) Borrow() bool {
	c.mu.Lock()
	if c.connections >= c.budget.Shared-c.budget.MinFiles {
		c.mu.Unlock()
		return false
	}
	idle := c.shrink(c.budget.Shared - c.connections - 1) // leaves one descriptor for the new connection
	ok := c.open+c.connections < c.budget.Shared
	if ok {
		c.countConnections(1)
	}
	c.mu.Unlock()
	closeAll(idle)
	return ok
}

// Return ends one Borrow, after its connection was closed.
func (c *FileCache) Return() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countConnections(-1)
}

// CloseIdle closes up to a quarter of the files, and reports whether any was idle. Call it when the
// process has run out of descriptors, because something outside the budget has taken them.
func (c *FileCache) CloseIdle() bool {
	c.mu.Lock()
	idle := c.shrink(c.open * 3 / 4)
	c.mu.Unlock()
	closeAll(idle)
	return len(idle) > 0
}

// reserve makes room for a file that is about to be opened, and counts it as open. The caller then calls add, or
// unreserve if the file could not be opened.
func (c *FileCache) reserve() {
	c.mu.Lock()
	limit := min(c.budget.MaxFiles, c.budget.Shared-c.connections)
	idle := c.shrink(limit - 1) // leaves one descriptor for the new file
	c.countFiles(1)
	c.mu.Unlock()
	closeAll(idle)
}

func (c *FileCache) unreserve() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countFiles(-1)
}

// countFiles adds to the number of open files. The caller holds mu.
func (c *FileCache) countFiles(delta int) {
	c.open += delta
	c.updateExcess()
}

// countConnections adds to the number of connections. The caller holds mu.
func (c *FileCache) countConnections(delta int) {
	c.connections += delta
	c.updateExcess()
}

func (c *FileCache) updateExcess() {
	c.excess.Store(int64(max(c.open+c.connections-c.budget.Shared, 0)))
}

// shrink removes idle files until at most n files are open, or all are in use. The caller holds mu,
// and closes the returned files after releasing it.
func (c *FileCache) shrink(n int) (idle []vfs.File) {
	for c.open > n {
		f := c.ring.evict()
		if f == nil {
			break
		}
		c.countFiles(-1)
		idle = append(idle, f)
	}
	return idle
}

func closeAll(files []vfs.File) {
	for _, f := range files {
		f.Close() // loses nothing: the data is already in the page cache
	}
}

// add puts a file that has just been opened into the ring. reserve has already counted it.
func (c *FileCache) add(f *cachedFile) {
	c.mu.Lock()
	if f.slot == evicted {
		c.reopened.CountRefusal() // the metrics show a reopened file as a refusal
	}
	c.ring.add(f)
	c.mu.Unlock()
}

func (c *FileCache) remove(f *cachedFile) {
	c.mu.Lock()
	c.ring.remove(f)
	c.countFiles(-1)
	c.mu.Unlock()
}

// errTooManyFiles means that an append has waited in vain for other files to be released.
var errTooManyFiles = fmt.Errorf("all log files that the broker may open are in use: %w", syscall.EMFILE)

const (
	// descriptorWait is how long an operation waits for a descriptor before it fails.
	descriptorWait = 10 * time.Second
	// descriptorPoll is how often a waiting operation checks again. Releasing a file must stay cheap, so it wakes nobody.
	descriptorPoll = 10 * time.Millisecond
)

// awaitDescriptors waits while too many files are in use. Each append uses a file while it waits for the
// disk, so thousands of them would otherwise take the descriptors that are reserved for other work.
func (c *FileCache) awaitDescriptors() error {
	waited := time.Duration(0)
	for c.exceeds(c.budget.MaxExcess) {
		if waited >= descriptorWait {
			return errTooManyFiles
		}
		time.Sleep(descriptorPoll)
		waited += descriptorPoll
	}
	return nil
}

// exceeds reports whether the files in use and the connections together exceed budget.Shared by more than n descriptors.
// Before it returns true, it tries to close idle files. In the usual case, without such an excess, it takes no lock.
func (c *FileCache) exceeds(n int) bool {
	if c.excess.Load() <= int64(n) {
		return false
	}
	var idle []vfs.File
	c.mu.Lock()
	// Thousands of waiting appends may call this, so look for idle files only once per descriptorPoll.
	if now := time.Now(); now.Sub(c.lastIdleScan) >= descriptorPoll {
		c.lastIdleScan = now
		idle = c.shrink(c.budget.Shared - c.connections)
	}
	c.mu.Unlock()
	closeAll(idle)
	return c.excess.Load() > int64(n)
}
