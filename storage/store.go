package storage

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/cleaner"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Store holds the logs in a broker's log directories. It is safe for concurrent use, but its
// methods must be called in this order: Open, Identify, Load, Start, Stop.
//
// The Store's own methods also create, find and delete logs. The other work is done by its parts,
// which are the first group of fields. A part does not know the Store: Open hands it what it needs,
// such as the directories and the table of open logs. Start and Stop run the parts' background work.
//
// Locks are taken in this order: a log's lock, checkpoints.mu, logTable.mu.
// Placement.mu also comes before logTable.mu.
type Store struct {
	Directories Directories // their state, their identity, and small files of the broker
	Placement   Placement   // chooses the directory for a new partition
	Mover       Mover       // moves partitions between directories
	Monitor     Monitor     // handles directories that fail or hang
	Bounds      Bounds      // knows roughly how far the logs have come
	Doubts      Doubts      // knows which logs may have lost records
	Generations Generations // shows which directories were set back to an older state
	Damage      Damage      // knows which logs are damaged
	Scrubber    Scrubber    // looks for damage in the background
	table       *logTable
	opener      logOpener
	cleaner     *cleaner.Cleaner // retention and compaction

	cfg              Config
	logger           *slog.Logger
	stopStallTimeout time.Duration // how long Stop waits for a directory that completes no write; shorter in tests

	onDurable   subscribers[func([]protocol.TopicPartition)] // the callbacks of OnDurable
	loading     atomic.Pointer[loader]                       // nil outside Load
	recentSyncs metrics.Recent                               // the durations of recent fsyncs in all directories, for WriteMetrics

	started atomic.Bool
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Open locks every log directory, creates the missing ones, and reads their meta.properties. A
// directory with an I/O error is left out, as if it had failed later. Open returns an error if a
// directory is in use or belongs to another broker, or if no directory works. In those cases the broker
// must not start. files is the cache of open files that all logs share. A nil logger discards all messages.
//
// After an error nothing is locked. After success [Store.Stop] must be called.
func Open(cfg Config, fsys vfs.FS, files *commitlog.FileCache, logger *slog.Logger) (*Store, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	paths, err := cfg.absoluteDirs()
	if err != nil {
		return nil, err
	}
	cfg.setDefaults()
	var dirs Directories
	table := newLogTable()
	failed := make(chan *directory, len(cfg.Dirs)) // a directory that fails sends itself to the Monitor
	s := &Store{table: table, cfg: cfg, logger: logger, stopStallTimeout: defaultStopStallTimeout}
	for _, path := range paths {
		d := newDirectory(path, files.Retrying(fsys), cfg.ReserveBytes, failed, logger)
		d.table = table
		d.journal = s.newJournal(d)
		d.appends.Limit = cmp.Or(cfg.AppendBytes, d.appends.Limit)
		dirs = append(dirs, d)
	}
	if err := dirs.prepare(); err != nil {
		dirs.releaseAll()
		return nil, err
	}
	s.Directories = dirs
	s.opener = logOpener{cfg: &s.cfg, files: files}
	s.Placement = Placement{dirs: dirs, table: table, preferred: map[protocol.TopicPartition]string{}}
	s.Doubts = Doubts{dirs: dirs, notDurable: map[protocol.TopicPartition]bool{}}
	s.Bounds.Raised = make(chan struct{}, 1)
	s.Generations = Generations{dirs: dirs, doubts: &s.Doubts}
	s.Damage = Damage{dirs: dirs, table: table}
	s.Scrubber.init(dirs, &s.cfg)
	for _, d := range dirs {
		d.damage = &s.Damage
	}
	s.Mover = Mover{dirs: dirs, table: table, opener: s.opener}
	s.Monitor = Monitor{dirs: dirs, table: table, failed: failed, stallTimeout: cfg.StallTimeout}
	s.cleaner = s.newCleaner()
	return s, nil
}

func (s *Store) newCleaner() *cleaner.Cleaner {
	allLogs := func() iter.Seq[*commitlog.Log] { return s.table.withFutures(s.table.onlineLogs()) }
	return cleaner.New(cleaner.Config{
		InitialDelay:  s.cfg.InitialTaskDelay,
		CheckInterval: s.cfg.RetentionCheck,
		Compaction:    s.cfg.Compaction,
		CompactedLogs: s.table.compactedLogs,
		// The cleaner has just synced the log. With the recovery point saved, no recovery reads the part that it is about to replace.
		BeforeReplace: func(log *commitlog.Log) error { return s.checkpoint(log, recoveryPoints, highWatermarks) },
		OnCleaned:     func(log *commitlog.Log) error { return s.checkpoint(log, cleanerOffsets) },
	}, allLogs, s.logger)
}

// checkpoint updates checkpoint files of the log's directory.
func (s *Store) checkpoint(log *commitlog.Log, kinds ...checkpointKind) error {
	pl := s.table.get(log.Partition())
	if pl == nil || pl.log != log {
		return nil // the log was deleted
	}
	return pl.dir.checkpoints.update(kinds...)
}

// Files returns the cache of open files that all logs share.
func (s *Store) Files() *commitlog.FileCache { return s.opener.files }

// Log returns the open log of a partition. ok is false if the partition is not here or its
// directory has failed.
func (s *Store) Log(tp protocol.TopicPartition) (*commitlog.Log, bool) {
	pl := s.table.get(tp)
	if pl == nil || !pl.dir.online() {
		return nil, false
	}
	return pl.log, true
}

// Logs yields all logs in use, in no order, as they are when the iteration begins.
func (s *Store) Logs() iter.Seq2[protocol.TopicPartition, *commitlog.Log] {
	return func(yield func(protocol.TopicPartition, *commitlog.Log) bool) {
		for _, pl := range s.table.onlineLogs() {
			if !yield(pl.tp, pl.log) {
				return
			}
		}
	}
}

// PartitionsOf returns the partitions of a topic that have a log here, in no order.
func (s *Store) PartitionsOf(topic string) []protocol.TopicPartition {
	return s.table.partitionsOf(topic)
}

// SetTopicConfig gives all logs of a topic a new configuration, including those that Load has
// not opened yet.
func (s *Store) SetTopicConfig(topic string, cfg *config.Topic) {
	for _, pl := range s.table.setConfig(topic, cfg) {
		pl.checkFlushInterval() // flush.ms may have become shorter
		if cfg.RemoteStorage {
			async.Signal(pl.dir.checkpointRequest) // a tiered log always needs an entry in the checkpoint of log start offsets
		}
	}
}

// Start starts the periodic work of all directories: checkpoints, removal of deleted files,
// fsync by time, retention, compaction and the scrubber. It returns at once.
func (s *Store) Start(ctx context.Context) error {
	errStarted := errors.New("storage: started twice, or after Stop")
	if s.table.stopped.Load() {
		return errStarted
	}
	alreadyStarted := s.started.Swap(true)
	if alreadyStarted {
		return errStarted
	}
	background, cancel := context.WithCancel(context.WithoutCancel(ctx)) // only Stop ends the work
	s.cancel = cancel
	s.running.Go(func() { s.Monitor.run(background) })
	// Each directory has its own goroutines, so that a slow disk does not delay the others.
	for d := range s.Directories.online() {
		d.running.Go(func() { s.newMaintenance(d).run(background) })
		d.running.Go(func() { s.newFlusher(d).run(background) })
	}
	s.Scrubber.start(background)
	return s.cleaner.Start(ctx)
}

// SaveHighWatermarksSoon requests an early write of the high watermark checkpoints, and returns at once. After a crash,
// a saved high watermark above a log's end proves that the log has lost records.
func (s *Store) SaveHighWatermarksSoon() {
	for _, d := range s.Directories {
		async.Signal(d.urgentSaveRequest)
	}
}

// SaveStartOffsets makes the current log start offsets of these partitions durable, so that
// deleted records do not come back after a crash. It returns an error or nil for each
// partition. A partition that is not here has no error.
//
// It writes one file in each affected log directory, however many partitions there are. Callers that
// wait at the same time share one write, which has the start offsets of all logs.
func (s *Store) SaveStartOffsets(partitions []protocol.TopicPartition) []error {
	errs := make([]error, len(partitions))
	dirs := make([]*directory, len(partitions))
	for i, tp := range partitions {
		if pl := s.table.get(tp); pl != nil {
			dirs[i] = pl.dir
		}
	}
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
