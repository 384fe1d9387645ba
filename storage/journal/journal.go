package journal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	// maxEntryBytes is the largest append that the journal takes. To write a larger one twice costs more than to sync its log.
	maxEntryBytes = 128 << 10
	// minCapacity is the least size of the ring.
	minCapacity = 16 * blockSize
	// diskShare limits the ring to a 16th of a small disk.
	diskShare = 16
)

// ErrStopped is the result of a wait that Stop has ended.
var ErrStopped = errors.New("the journal is stopped")

// Log is what the journal needs of a log. The methods are called without a lock of the journal.
type Log interface {
	// Journaled says that an entry is on the disk. The entries of a log are reported in their order. It must not block.
	Journaled(Span)
	// Sync makes all appends durable in the log's own files. An error means that the disk has failed.
	Sync() error
}

// Config describes the journal of a log directory.
type Config struct {
	FS       vfs.FS
	Dir      string
	MaxBytes int64 // the size of the ring
	// HasRoom is false while the disk is full. The file does not grow then, so that it takes nothing of the reserve.
	HasRoom func() bool
	// Announce gets the logs of a group, or a log after its sync. A log may be in the list several times, and the list is not kept.
	// The next group is under way by then, so Announce may take some time, and append.
	Announce func([]Log)
	// Fail is called after an error of the disk. It must not block.
	Fail func(error)
}

// Journal is the journal of one log directory. It is safe for concurrent use, and has goroutines only while it has work.
// Until Begin has succeeded, all appends go around it.
type Journal struct {
	SyncTimes metrics.Histogram // how long the write and the sync of a group take, in nanoseconds
	Overflows metrics.Counter   // the appends that have gone around the journal for lack of room

	cfg     Config
	used    atomic.Int64
	stopped atomic.Bool // set with mu held
	tasks   sync.WaitGroup
	groups  sync.Pool

	mu         sync.Mutex // guards the fields below; never held during I/O
	ring       *ring      // nil before Begin; its content belongs to the goroutine that commits
	open       *group     // collects the entries for the next commit
	committing bool
	err        error         // why no further append becomes durable
	progress   chan struct{} // closed when something has become durable, or err is set; nil if nobody waits
	trims      trims
	syncs      syncQueue
}

// New returns a journal that has not touched the disk yet.
func New(cfg Config) *Journal {
	j := &Journal{cfg: cfg, trims: trims{lastBegun: time.Now()}}
	j.groups.New = func() any { return &group{bytes: make([]byte, groupHeaderSize, blockSize)} }
	j.open = j.groups.Get().(*group)
	return j
}

func (j *Journal) path() string { return filepath.Join(j.cfg.Dir, FileName) }

// Begin replaces the file of the last process by an empty one, so its entries must have been replayed and synced. After a success, it
// does nothing. Only one goroutine at a time may call it.
func (j *Journal) Begin() error {
	if _, capacity := j.Fill(); capacity > 0 {
		return nil
	}
	_, diskBytes, err := j.cfg.FS.Space(j.cfg.Dir)
	if err != nil {
		return err
	}
	capacity := j.cfg.MaxBytes
	if diskBytes > 0 { // some file systems do not tell
		capacity = min(capacity, diskBytes/diskShare)
	}
	r, err := createRing(j.cfg.FS, j.path(), wholeBlocks(max(capacity, minCapacity)), j.cfg.HasRoom)
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ring = r
	return nil
}

// Add makes an append durable in the background, and then calls Config.Announce. It copies the batches, and never waits for the
// disk. A log must add its appends in their order. hold may be nil.
func (j *Journal) Add(log Log, s Span, batches []byte, hold *Hold) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case len(batches) > maxEntryBytes:
		j.syncSoon(log)
	case j.ring == nil || len(j.open.bytes)+entryHeaderSize+len(batches) > j.groupLimit():
		j.Overflows.Inc()
		j.syncSoon(log)
	default:
		j.open.add(log, s, batches)
		if hold != nil && len(j.open.bytes) < j.groupLimit()/4 { // a large request must not fill the group
			hold.add(j)
		} else {
			j.commitSoon()
		}
	}
}

// groupLimit returns the most bytes that a group may have. The caller holds mu.
func (j *Journal) groupLimit() int { return int(min(maxGroupBytes, j.ring.capacity/4)) }

// Wait returns when isDone is true. It asks again whenever something has become durable.
func (j *Journal) Wait(isDone func() bool) error {
	for !isDone() {
		j.commitOpenGroup() // the caller may have a Hold
		j.mu.Lock()
		if j.progress == nil {
			j.progress = make(chan struct{})
		}
		progress, err := j.progress, j.err
		j.mu.Unlock()
		if isDone() { // nothing would report progress that came before the channel
			return nil
		}
		if err != nil {
			return err
		}
		<-progress
	}
	return nil
}

// wake lets the callers of Wait look again. The caller holds mu.
func (j *Journal) wake() {
	if j.progress != nil {
		close(j.progress)
		j.progress = nil
	}
}

// fail ends the journal's work. After a failed sync, a later one would prove nothing.
func (j *Journal) fail(err error) {
	j.cfg.Fail(err)
	j.end(err)
}

func (j *Journal) end(reason error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.err == nil {
		j.err = reason
	}
	j.stopped.Store(true)
	j.wake()
}

// Fill returns how many bytes of the ring are in use, and how many it has. Both are 0 before Begin.
func (j *Journal) Fill() (used, capacity int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ring == nil {
		return 0, 0
	}
	return j.used.Load(), j.ring.capacity
}

// Stop waits for the writes that have begun, and closes the file. Entries that still wait never become durable here.
func (j *Journal) Stop() {
	j.end(ErrStopped)
	j.tasks.Wait()
	j.mu.Lock()
	r := j.ring
	j.ring = nil
	j.mu.Unlock()
	if r != nil {
		r.file.Close() // all writes were synced
	}
}

// Remove removes the file after Stop, when all logs are synced. The caller syncs the directory.
func (j *Journal) Remove() error {
	if err := j.cfg.FS.Remove(j.path()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
