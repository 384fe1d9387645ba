package storage

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// directory is one of the paths in log.dirs.
//
// Any goroutine may take a directory offline in the middle of an operation, by calling the method fail. That sends the
// directory to the store's Monitor, which handles the consequences.
type directory struct {
	path    string     // absolute
	fs      *watchedFS // all access to the directory goes through it
	logger  *slog.Logger
	table   *logTable    // of the store
	damage  *Damage      // of the store
	space   diskSpace    // handles a full disk
	writes  writeMonitor // detects a disk that hangs
	appends appendBudget

	writeTimes, syncTimes metrics.Histogram // the durations of writes and fsyncs of files, in nanoseconds

	failure atomic.Pointer[error] // why it is offline; nil while online
	failed  chan<- *directory     // gets the directory once; never blocks, because it has room for every directory

	failedSync sync.Once // calls noteFailedSync

	meta      Meta // the content of meta.properties; set during start-up, by one goroutine
	hasMeta   bool
	metaFiles metaFiles // the bytes of that file, and of its copy

	ignoresCase bool // the file system takes Orders-0 and orders-0 for the same name; set during start-up

	// These fields serve the start and the stop of the store, and the placement of partitions.
	lastStopClean  bool        // the clean-shutdown marker existed at the start
	lacksEnds      bool        // the stop was clean, but its recovery points are damaged, so nothing shows where the logs ended
	hasOwnFiles    bool        // the small files are intact, and Kafka has not rewritten them
	droppedCache   bool        // a sync of the last process has failed, so this one has dropped the page cache
	sameBoot       bool        // the host has not rebooted since the last start
	loaded         atomic.Bool // every log has been opened
	tainted        atomic.Bool // a log could not be opened or closed, so no clean-shutdown marker may be written
	releaseOnce    sync.Once
	lock           io.Closer    // nil if the lock could not be taken
	partitionCount atomic.Int32 // includes the partitions that are being created; guides the placement of new ones

	// The keys of movedAway are partitions that have moved away, and whose old log could not be deleted.
	movedAway sync.Map

	running sync.WaitGroup // the directory's periodic work

	changes     changes
	checkpoints checkpoints
	journal     *journal.Journal
	generation  generation
	doubtsFile  doubtsFile
	removals    removals // deleted partitions whose files still exist
	aside       asideFiles

	damageHistory damageHistory
	damageLines   loglimit.Limit // limits the log lines about damage
	scrubJobs     scrubJobs
	scrubFile     scrubFile

	urgentSaveRequest chan struct{} // asks for an update of the doubts file and the high watermarks after urgentDelay
	checkpointRequest chan struct{} // asks for an update of all checkpoints after checkpointDelay
	flushRequest      chan struct{} // asks the flusher to check flush.ms of all logs again
}

func newDirectory(path string, fsys vfs.FS, reserve int64, failed chan<- *directory, logger *slog.Logger) *directory {
	d := &directory{
		path:              path,
		logger:            logger,
		failed:            failed,
		urgentSaveRequest: make(chan struct{}, 1),
		checkpointRequest: make(chan struct{}, 1),
		flushRequest:      make(chan struct{}, 1),
	}
	d.appends.Limit = defaultAppendBytes
	d.fs = &watchedFS{fs: fsys, dir: d}
	d.space = diskSpace{dir: d, fs: fsys, reserveSize: reserve, becameFull: make(chan struct{}, 1)}
	d.checkpoints.dir = d
	d.aside.dir = d
	d.scrubFile = scrubFile{dir: d, request: make(chan struct{}, 1)}
	return d
}

// err returns nil while the directory is online. Afterwards it returns an error that wraps
// kerr.KafkaStorageError and names the directory. The error leaves out the cause, which is logged once, when the directory fails.
func (d *directory) err() error {
	if d.failure.Load() == nil {
		return nil
	}
	return fmt.Errorf("log directory %s is offline: %w", d.path, kerr.KafkaStorageError)
}

func (d *directory) online() bool { return d.failure.Load() == nil }

// cause returns the error that took the directory offline, or nil while it is online.
func (d *directory) cause() error {
	if p := d.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// fail takes the directory offline. Only the first error counts. It never blocks and may be
// called with any lock held.
func (d *directory) fail(err error) {
	if d.failure.CompareAndSwap(nil, &err) {
		d.failed <- d
	}
}

// failUnlessFull takes the directory offline because of err, unless err is nil or only says
// that the disk is full.
func (d *directory) failUnlessFull(err error) {
	if err != nil && !vfs.IsNoSpace(err) {
		d.fail(err)
	}
}

func storageError(err error) error {
	if errors.Is(err, kerr.KafkaStorageError) {
		return err
	}
	return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
}

func (d *directory) join(name string) string { return filepath.Join(d.path, name) }
