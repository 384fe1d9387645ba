package storage

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/cleaner"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Config holds the settings of a Store.
type Config struct {
	config.Storage // Dirs, and the intervals of the periodic work

	ProducerExpiration      func() time.Duration // producer.id.expiration.ms, which may change
	ProducerExpirationCheck time.Duration        // producer.id.expiration.check.interval.ms; ≤ 0 never
	VerifyTransactions      func() bool          // the current transaction.partition.verification.enable; nil verifies nothing

	// FileDeleteDelay returns how long the files of a deleted partition stay
	// (log.segment.delete.delay.ms). It is called each time, because the setting can change.
	// nil means Kafka's default of a minute.
	FileDeleteDelay func() time.Duration

	// Compaction returns the settings of log compaction. It is called each time, because they
	// can change. nil disables compaction.
	Compaction func() config.Cleaner

	// LoadWorkers is how many logs are opened or closed at a time. 0 means twice GOMAXPROCS for
	// opening, recoveryWorkers for short recoveries, and closeWorkers for closing.
	LoadWorkers int
}

// Store holds the logs in a broker's log directories. It is safe for concurrent use, but its
// methods must be called in this order: Open, Identify, Load, Start, Stop.
//
// Locks: checkpoints.mu may be taken while a log's lock is held. mu may be taken while only
// these are held. No log is called while mu is held.
type Store struct {
	cfg    Config
	files  *commitlog.FileCache
	logger *slog.Logger
	dirs   []*directory // does not change

	cleaner *cleaner.Cleaner

	mu               sync.RWMutex
	logs             map[string]map[int32]*partitionLog // by topic and partition
	logsVersion      atomic.Int64                       // changes after logs or their configurations; read without mu
	moves            map[protocol.TopicPartition]*Move  // partitions with a future log
	preferred        map[protocol.TopicPartition]string // see PreferDir
	claims           map[protocol.TopicPartition]chan struct{}
	onFail           []func(dir string, partitions []protocol.TopicPartition)
	onFatal          []func(error)
	onFlush          []func(protocol.TopicPartition)
	onSpaceAvailable []func()
	onStall          []func(dir string, stalled bool, partitions []protocol.TopicPartition)
	started          bool
	stopped          bool

	// changedWhileLoading has the configurations that SetTopicConfig received while logs were
	// being loaded; nil outside Load.
	changedWhileLoading map[string]*config.Topic

	// missing are partitions that have a high watermark but no directory: a power failure can
	// remove a directory that was never synced, with all its records. Guarded by mu.
	missing     map[protocol.TopicPartition]int64
	hungTimeout time.Duration // how long Stop waits for a directory that hangs; shorter in tests

	loading atomic.Pointer[loading] // nil outside Load

	recentSyncs metrics.Recent // in all directories, for WriteMetrics

	creationsPending atomic.Bool // some partitions could not be created because a disk was full

	failed  chan *directory // directories that have just failed; never full
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Open locks every log directory, creates the missing ones, and reads their meta.properties. A
// directory with an I/O error is left out, as if it had failed later. An error must keep the
// broker from starting: a directory is in use or belongs to another broker, or no directory
// works. All logs share files. A nil logger discards all messages.
//
// After an error nothing is locked. After success [Store.Stop] must be called.
func Open(cfg Config, fsys vfs.FS, files *commitlog.FileCache, logger *slog.Logger) (*Store, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	if len(cfg.Dirs) == 0 {
		return nil, errors.New("log.dirs names no directory")
	}
	if cfg.ProducerExpiration == nil {
		cfg.ProducerExpiration = func() time.Duration { return 0 }
	}
	s := &Store{
		cfg:    cfg,
		files:  files,
		logger: logger,
		logs:   map[string]map[int32]*partitionLog{},
		moves:  map[protocol.TopicPartition]*Move{},
		claims: map[protocol.TopicPartition]chan struct{}{},
		failed: make(chan *directory, len(cfg.Dirs)),

		hungTimeout: defaultHungTimeout,
	}
	seen := map[string]bool{}
	for _, name := range cfg.Dirs {
		path, err := filepath.Abs(name)
		if err != nil {
			return nil, fmt.Errorf("log directory %q: %w", name, err)
		}
		if seen[path] {
			return nil, fmt.Errorf("log.dirs names %s twice", path)
		}
		seen[path] = true
		s.dirs = append(s.dirs, newDirectory(path, files.Retrying(fsys), cfg.ReserveBytes, s.failed, logger))
	}
	if err := s.prepare(); err != nil {
		s.releaseAll()
		return nil, err
	}
	s.cleaner = cleaner.New(cleaner.Config{
		InitialDelay:  cfg.InitialTaskDelay,
		CheckInterval: cfg.RetentionCheck,
		Compaction:    cfg.Compaction,
		Compacted:     (&compactedLogs{store: s}).all,
		Begin:         func(log *commitlog.Log) error { return s.checkpoint(log, recoveryPoints) },
		Cleaned:       func(log *commitlog.Log) error { return s.checkpoint(log, cleanerOffsets) },
	}, s.allLogs, logger)
	return s, nil
}

// Files returns the cache of open files that all logs share.
func (s *Store) Files() *commitlog.FileCache { return s.files }

// Log returns the open log of a partition. ok is false if the partition is not here or its
// directory has failed.
func (s *Store) Log(tp protocol.TopicPartition) (*commitlog.Log, bool) {
	s.mu.RLock()
	h := s.logs[tp.Topic][tp.Partition]
	s.mu.RUnlock()
	if h == nil || !h.dir.online() {
		return nil, false
	}
	return h.log, true
}

// Logs yields all logs in use, in no order, as they are when the iteration begins.
func (s *Store) Logs() iter.Seq2[protocol.TopicPartition, *commitlog.Log] {
	return func(yield func(protocol.TopicPartition, *commitlog.Log) bool) {
		for _, h := range s.snapshot(nil, nil) {
			if !yield(h.tp, h.log) {
				return
			}
		}
	}
}

// SetTopicConfig gives all logs of a topic a new configuration, including those that Load has
// not opened yet.
func (s *Store) SetTopicConfig(topic string, cfg *config.Topic) {
	s.mu.Lock()
	if s.changedWhileLoading != nil {
		s.changedWhileLoading[topic] = cfg
	}
	logs := make([]*partitionLog, 0, len(s.logs[topic]))
	for _, h := range s.logs[topic] {
		logs = append(logs, h)
	}
	for tp, m := range s.moves {
		if tp.Topic == topic {
			logs = append(logs, m.to)
		}
	}
	s.mu.Unlock()
	for _, h := range logs {
		h.log.SetConfig(cfg)
	}
	s.logsVersion.Add(1)
	for _, h := range logs {
		if needsFrequentFlush(h) {
			h.dir.flushSoon()
		}
	}
}

// Start starts the periodic work of all directories: checkpoints, removal of deleted files,
// fsync by time, retention and compaction. It returns at once.
func (s *Store) Start(ctx context.Context) error {
	s.mu.Lock()
	if s.started || s.stopped {
		s.mu.Unlock()
		return fmt.Errorf("storage: started twice, or after Stop")
	}
	s.started = true
	s.mu.Unlock()
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.cancel = cancel
	s.running.Go(func() { s.watchFailures(background) })
	s.running.Go(func() { s.watchProgress(background) })
	// Each directory has its own goroutines, so that a slow disk does not delay the others.
	for _, d := range s.dirs {
		if d.online() {
			d.running.Go(func() { s.maintain(background, d) })
			d.running.Go(func() { s.flush(background, d) })
		}
	}
	return s.cleaner.Start(ctx)
}

// Compaction returns the status of log compaction.
func (s *Store) Compaction() cleaner.Status { return s.cleaner.Status() }

// SaveStartOffsets makes the current log start offsets of these partitions durable, so that
// deleted records do not come back after a crash. It returns an error or nil for each
// partition. A partition that is not here has no error.
//
// It writes one file for each log directory, however many partitions there are. Callers that
// wait at the same time share one write, which has the start offsets of all logs.
func (s *Store) SaveStartOffsets(partitions []protocol.TopicPartition) []error {
	errs := make([]error, len(partitions))
	dirs := make([]*directory, len(partitions))
	s.mu.RLock()
	for i, tp := range partitions {
		if h := s.logs[tp.Topic][tp.Partition]; h != nil {
			dirs[i] = h.dir
		}
	}
	s.mu.RUnlock()
	saved := map[*directory]error{}
	for i, d := range dirs {
		if d == nil {
			continue
		}
		err, done := saved[d]
		if !done {
			err = d.checkpoints.update(logStarts)
			saved[d] = err
		}
		errs[i] = err
	}
	return errs
}
