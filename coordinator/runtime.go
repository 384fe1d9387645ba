package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Config defines a coordinator. All fields are required, unless they are marked as optional.
type Config[M StateMachine[A], A any] struct {
	Topic string // for example __consumer_offsets
	Keys  string // the word for the keys in log messages, for example "groups"

	// New returns the state machine of a key that has no records in the topic.
	New func(key string) M
	// NewLoader returns a loader for the records of a partition.
	NewLoader func() Loader[M]
	// Do carries out an action of a step. It must not block, because it may be called by the
	// goroutine that acknowledges a write.
	Do func(e *Entry[M, A], a A)
	// BeforeServing gets the loader of a partition that has been read. It may block. After an error, the partition is loaded
	// again later. Optional.
	BeforeServing func(ctx context.Context, partition int32, loader Loader[M]) error
	// Resigned is called when this broker has stopped leading a partition, after all state machines of that
	// partition have resigned. Optional.
	Resigned func(p *Partition[M, A])
	Scans    []Scan[M, A] // periodic steps; optional
	Index    *Index[M]    // finds keys by labels, such as the topics of a group; nil if keys have no labels
	// OnMetadata returns the step that handles created or deleted partitions. The step runs on the keys whose labels
	// include one of the change's topics, or EveryTopic. Optional.
	OnMetadata func(MetadataChange) MetadataStep[M, A]
	// ReportRevision is needed only for Runtime.TakeChanges, which lists the keys that have changed. It returns the revision of the
	// data that TakeChanges watches, such as a group's committed offsets. The revision begins at 0, and changes with that data.
	ReportRevision func(m M) uint64
	Transactions   *Transactions[M, A] // nil if no write is part of a transaction
	LogStart       *LogStart[M]        // deletes the records that no state needs any more; nil if the topic is compacted
	// LogSuppressed is called once in each loglimit.Window, to tell the logger how many of the coordinator's
	// messages were suppressed. Optional.
	LogSuppressed func()

	// PartitionCount reads how many partitions the topic has, 0 if it does not exist. It may
	// block.
	PartitionCount  func(ctx context.Context) (int32, error)
	Log             Log
	Acks            int16         // the acknowledgements that writes wait for: −1 (all in-sync replicas), 0 or 1
	AppendTimeout   time.Duration // how long a write waits for its acknowledgement
	LoadBufferBytes int32         // how much of the log is read at a time
	Loads           int           // how many partitions are loaded at a time; less than 1 means 1
	Codec           record.Codec  // of the batches
	CompressLarge   bool          // compress batches that would be larger than the topic accepts
	Max             Usage         // the memory and the number of waiting requests that all keys may have together
	MaxBytesSetting string        // the name of the setting for Max.Bytes, for the broker's log
	Logger          *slog.Logger  // nil discards
}

// Runtime coordinates the keys whose partitions of an internal topic this broker leads. Safe
// for concurrent use.
type Runtime[M StateMachine[A], A any] struct {
	cfg            Config[M, A]
	logger         *slog.Logger
	limit          limit          // enforces Config.Max
	appendFailures loglimit.Limit // log lines about batches that were not written
	loadSlots      *budget.Slots  // limits the concurrent loads
	loaded         atomic.Uint64  // how many loads have succeeded
	background     sync.WaitGroup
	effects        sync.Pool               // of *Effects[A], for steps that follow a write
	changes        changeSet[*Entry[M, A]] // the keys that have changed since the last TakeChanges
	stop           context.CancelFunc

	count   atomic.Int32                               // the number of partitions; 0 while it is not known
	led     atomic.Pointer[map[int32]*Partition[M, A]] // the partitions that this broker leads; copied on write
	running atomic.Bool                                // a copy of the field started, which requests can read without mu

	mu      sync.Mutex // held while leaderships begin and end
	started bool
	epochs  map[int32]int32 // the newest known leader epoch, by partition
}

// New returns a runtime that coordinates nothing yet. The caller must call RoleChanged for
// every change of this broker's role in a partition, even before Start.
func New[M StateMachine[A], A any](cfg Config[M, A]) *Runtime[M, A] {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Runtime[M, A]{cfg: cfg, logger: cfg.Logger, epochs: map[int32]int32{}, loadSlots: budget.NewSlots(cfg.Loads)}
	r.limit = limit{property: cfg.MaxBytesSetting, keys: cfg.Keys, logger: cfg.Logger}
	r.limit.bytes.Limit = int64(cfg.Max.Bytes)
	r.limit.requests.Limit = int64(cfg.Max.Requests)
	r.led.Store(&map[int32]*Partition[M, A]{})
	return r
}

// Start begins to serve requests, to load the partitions that this broker leads already,
// and to run the periodic steps. The context limits the start only. Errors are those of Config.PartitionCount.
func (r *Runtime[M, A]) Start(ctx context.Context) error {
	_, err := r.partitionCount(ctx)
	if err != nil && !errors.Is(err, kerr.CoordinatorNotAvailable) { // the topic need not exist yet
		return err
	}
	ctx, r.stop = context.WithCancel(context.Background())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started = true
	r.running.Store(true) // before the loads begin: their steps look up partitions, which fails while this is false
	for _, p := range r.Partitions() {
		r.background.Go(func() { r.load(p) })
	}
	for _, s := range r.cfg.Scans {
		r.background.Go(func() { async.Every(ctx, s.Interval, func(time.Time) { r.scan(s) }) })
	}
	if s := r.cfg.LogStart; s != nil {
		r.background.Go(func() { async.Every(ctx, s.Interval, r.advanceLogStarts) })
	}
	r.background.Go(func() { async.Every(ctx, loglimit.Window, r.logSuppressed) })
	return nil
}

// Stop responds to all waiting requests with kerr.NotCoordinator. Later requests get
// kerr.CoordinatorNotAvailable. It returns when all goroutines have ended.
func (r *Runtime[M, A]) Stop() {
	if r.stop != nil {
		r.stop()
	}
	r.running.Store(false)
	r.mu.Lock()
	r.started = false
	led := *r.led.Swap(&map[int32]*Partition[M, A]{})
	r.mu.Unlock()
	for _, p := range led {
		p.resign()
	}
	r.background.Wait()
}

// Running reports whether the coordinator was started and not stopped.
func (r *Runtime[M, A]) Running() bool { return r.running.Load() }

// Usage is what all keys use together.
func (r *Runtime[M, A]) Usage() Usage {
	return Usage{Bytes: int(r.limit.bytes.Used()), Requests: int(r.limit.requests.Used())}
}

// Loads counts the loads of partitions that have succeeded since New. It is unrelated to the limit Config.Loads.
func (r *Runtime[M, A]) Loads() uint64 { return r.loaded.Load() }
