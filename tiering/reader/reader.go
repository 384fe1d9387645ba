package reader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

const minMemoryBytes = 1 << 20

var errStopped = errors.New("the broker is stopping")

// Catalog lists the remote segments. It is a *catalog.Catalog.
type Catalog interface {
	// Table waits until the table was loaded once. It returns a loaded table even if the context has ended.
	Table(context.Context, remote.Partition) (*remote.Table, error)
	// Sync is like Table, but also waits until the table has all changes that are committed now.
	Sync(context.Context, remote.Partition) (*remote.Table, error)
}

// Limits are the budgets of a Reader. All are positive.
type Limits struct {
	MemoryBytes int64
	Downloads   int // how many downloads of batches run at a time
	Processors  int // how many processors the downloads may use
}

// Config holds the dependencies and settings of a Reader.
type Config struct {
	Store     *objects.Store
	Catalog   Catalog
	Limits    Limits
	Settings  func() *remoteconfig.Config // returns the current settings
	Producers *pacing.Producers           // makes downloads yield to active producers; nil: they run at full speed
	Logger    *slog.Logger                // nil discards all messages
}

// Reader implements replica.RemoteReader. It is safe for concurrent use. It has goroutines and memory only while there are
// reads.
type Reader struct {
	budget        int64 // the memory limit in bytes
	catalog       Catalog
	settings      func() *remoteconfig.Config
	noWait        context.Context // a context that has ended, for calls that must not wait
	batchCopySlot *budget.Slots   // a semaphore: only one OffsetForTimestamp at a time may hold a copy of a batch
	indexes       *indexes
	cache         *cache
	failures      *failures
	stats         *stats
}

// New returns a Reader. It needs no start.
func New(cfg Config) *Reader {
	memoryBytes := max(cfg.Limits.MemoryBytes, minMemoryBytes)
	// An eighth of the memory caches manifests and indexes, another eighth is for downloading them, and the rest is for runs.
	indexBytes := memoryBytes / 8
	runBytes := memoryBytes - 2*indexBytes
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	r := &Reader{
		budget:        memoryBytes,
		catalog:       cfg.Catalog,
		settings:      cfg.Settings,
		noWait:        noWait,
		batchCopySlot: budget.NewSlots(1),
		indexes:       newIndexes(cfg.Store, indexBytes, cfg.Limits.Downloads),
		failures:      newFailures(cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))),
		stats:         &stats{topics: map[string]topicStats{}},
	}
	r.cache = &cache{
		store:        cfg.Store,
		indexes:      r.indexes,
		failures:     r.failures,
		stats:        r.stats,
		isListed:     r.isListed,
		turns:        newTurns(cfg.Limits.Processors, cfg.Producers),
		workingBytes: min(runBytes, maxWorkingBytes),
		maxLoads:     cfg.Limits.Downloads,
		maxRuns:      max(int(memoryBytes/budgetPerRun), minRuns),
		partitions:   map[remote.Partition]*partition{},
		memory:       memory{limit: runBytes},
		throttle:     throttle{settings: cfg.Settings},
	}
	return r
}

// Stop ends all downloads. Later reads fail.
func (r *Reader) Stop(ctx context.Context) error {
	err := r.cache.goroutines.StopWithin(ctx)
	unused := r.cache.stop() // the bodies of downloads that are still open
	closeBodies(unused)
	return err
}

// Failure returns why reads of a partition have failed in the last minutes, or nil.
// A failure below the log start offset does not count.
func (r *Reader) Failure(p remote.Partition, logStart int64) *tierstatus.Failure {
	return r.failures.of(p, logStart)
}

// FetchWait implements replica.RemoteReader. It returns how long a fetch may wait for remote records.
func (r *Reader) FetchWait() time.Duration { return r.settings().FetchWait }

// CountExpiredFetch implements replica.RemoteReader.
func (r *Reader) CountExpiredFetch() { r.stats.expired.Inc() }
