package commitlog

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// Log is one partition's log. Its own methods append, truncate, close and report offsets. Its parts, the Checker and the fields from
// Reader to appender, do the rest. Each part has its own state, and lists in its fields the other parts that it depends on.
//
// Concurrency: all methods of a log and its parts may be called by any goroutine. Two mutexes
// in the embedded core serialise changes. They are taken in this order:
//
//   - syncMu is held during fsyncs, so that callers who wait for it find their offset already
//     synced (group commit). It is also held by everything that removes data: truncation,
//     retention, compaction, Close.
//   - mu is held by appends, and by the holders of syncMu while they change fields. It is not held during
//     an fsync of log data, except where a segment that is being replaced must be durable first.
//
// Both can be held for long if the disk hangs. A request about several partitions must not hang because of one such log. So
// reading the offsets, the topic's id and the leader epochs needs neither mutex, and nor does moving the high watermark.
//
// Readers of records take neither mutex, so appends never wait for them. A reader loads the end offset, and then the list of
// segments, which is replaced and never changed in place. An append raises the segment's size before it raises the end
// offset. So every offset below the end that the reader has loaded is already in the segment's file.
type Log struct {
	Reader     Reader
	Metadata   Metadata
	Producers  Producers
	Flusher    Flusher
	Durability Durability
	Tier       Tier
	Retention  Retention
	Compactor  Compactor
	appender   appender

	core
	disk     Disk
	aside    Aside                    // may be nil
	transfer atomic.Pointer[Transfer] // the running Transfer of this log, or nil
}

// core is what the parts of a log share. Each part has one pointer to it. Separate pointers to its fields would
// make a log a third larger, and a broker may have 100,000 logs.
type core struct {
	syncMu    sync.Mutex
	mu        appenderMutex // its Unlock also updates the last stable offset and notifies the observer
	cfg       atomic.Pointer[config.Topic]
	status    status
	dir       logDir
	offsets   logOffsets
	segments  segmentList
	tierState tierState
	epochs    epochs // no epoch begins above the end offset

	cleaned       atomic.Int64             // see Compactor.CleanedOffset; at most the end offset, and changed with mu held
	damage        atomic.Pointer[[]damage] // nil if there is none; replaced, and never changed in place
	truncating    atomic.Uint32            // odd while a truncation changes the segments; see beginTruncation
	ignoresEpochs atomic.Bool              // the batches' leader epochs do not ascend, so they are not checked
}

// newLog returns a log without segments. Each part gets pointers only to the parts that are set up before it.
func newLog(o Options) *Log {
	l := &Log{disk: cmp.Or[Disk](o.Disk, unknownDisk{}), aside: o.Aside}
	c := &l.core
	metadata := &l.Metadata
	producers := &l.Producers
	flusher := &l.Flusher

	l.status = status{
		partition:  o.Partition,
		baseLogger: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		observer:   cmp.Or[Observer](o.Observer, noObserver{}),
		onDamage:   o.OnDamage,
	}
	if o.OnDamage == nil {
		l.status.onDamage = func(replicastatus.Damage) {}
	}
	// changed says that the directory needs an fsync. After an unclean stop, the names of its files may not be durable yet.
	l.dir = logDir{fs: o.FS, cache: o.Files, status: &l.status, path: o.Dir, changed: !o.Clean}
	l.segments = segmentList{cfg: &l.cfg, dir: &l.dir}
	l.tierState = tierState{core: c}
	l.epochs = epochs{dir: &l.dir}
	l.Reader = Reader{core: c}
	l.Metadata = Metadata{core: c, onTruncate: o.OnTruncate}
	l.Producers = Producers{
		core:               c,
		oldProducerIDBound: o.OldProducerIDBound,
		state:              *producerstate.New(o.ProducerIDExpiration),
		snapshots:          snapshots{core: c},
	}
	l.Flusher = Flusher{core: c, metadata: metadata, producers: producers}
	l.Durability = Durability{core: c, flusher: flusher}
	l.appender = appender{
		core:       c,
		reader:     &l.Reader,
		metadata:   metadata,
		producers:  producers,
		flusher:    flusher,
		durability: &l.Durability,
		space:      cmp.Or[Space](o.Space, unknownSpace{}),
	}
	l.Tier = Tier{core: c, metadata: metadata, producers: producers, appender: &l.appender}
	l.Retention = Retention{
		core:     c,
		appender: &l.appender,
		tier:     &l.Tier,
		deleted:  deletedFiles{core: c, snapshots: &producers.snapshots},
	}
	l.Compactor = Compactor{core: c, producers: producers, flusher: flusher, deleted: &l.Retention.deleted}

	l.mu.producers = producers
	l.cfg.Store(o.Config)
	l.segments.publish(nil)
	producers.state.RequireVerification(o.VerifyTransactions)
	producers.reset(0)
	l.cleaned.Store(o.CleanedOffset)
	l.Reader.newest.init()
	return l
}

// Partition returns the partition whose records the log has.
func (l *Log) Partition() protocol.TopicPartition { return l.status.partition }

// Disk returns the state of the log directory that contains the log.
func (l *Log) Disk() Disk { return l.disk }

// Dir returns the partition's directory.
func (l *Log) Dir() string { return l.dir.String() }

// BaseOffset returns the first offset of the oldest segment. It is not above LocalStartOffset.
func (l *Log) BaseOffset() int64 { return l.segments.list()[0].base }

// StartOffset returns the log start offset, the first offset that can be read.
func (l *Log) StartOffset() int64 { return l.offsets.start.Load() }

// LocalStartOffset returns the first offset that can be read from the disk. It is above StartOffset if
// older records are only in remote storage.
func (l *Log) LocalStartOffset() int64 { return l.offsets.localStart() }

// EndOffset returns the log end offset, which the next record gets.
func (l *Log) EndOffset() int64 { return l.offsets.end.Load() }

// HighWatermark returns the high watermark. All records below it are replicated.
func (l *Log) HighWatermark() int64 { return l.offsets.highWatermark.Load() }

// CommittedOffset returns the offset below which the log's records are known to be committed. Usually that is the high
// watermark. But a follower may take over a lower high watermark from a new leader, and CommittedOffset then keeps the higher one.
func (l *Log) CommittedOffset() int64 { return l.offsets.committed() }

// LastStableOffset returns the high watermark or, if it is lower, the first offset of a
// transaction that is open or whose marker is not below the high watermark yet.
func (l *Log) LastStableOffset() int64 { return l.Producers.lastStableOffset() }

// AdvanceHighWatermark raises the high watermark, at most to the end offset, and returns it. A
// lower offset changes nothing.
func (l *Log) AdvanceHighWatermark(offset int64) int64 {
	now := l.offsets.advanceHighWatermark(offset)
	l.status.observer.OffsetsMoved()
	l.Producers.updateStableOffset()
	return now
}

// SetHighWatermark sets the high watermark, limited to the range of the log, and returns it. A
// follower's high watermark may decrease.
func (l *Log) SetHighWatermark(offset int64) int64 {
	now := l.offsets.setHighWatermark(offset)
	l.status.observer.OffsetsMoved()
	l.Producers.updateStableOffset()
	return now
}

// LostBelow returns 0, unless the log has lost committed records. A starting broker detects such a loss if the log ends below
// its stored high watermark. LostBelow then returns that high watermark until ClearLost is called, even across restarts.
// TruncateTo can also record a loss.
func (l *Log) LostBelow() int64 { return l.offsets.lostBelow.Load() }

// ClearLost resets LostBelow to 0. Call it when the log has everything that its leader knows to be
// committed.
func (l *Log) ClearLost() {
	if l.offsets.lostBelow.Load() != 0 { // rarely true, so avoid the write
		l.offsets.lostBelow.Store(0)
		l.status.observer.OffsetsMoved()
	}
}

// Config returns the topic's configuration.
func (l *Log) Config() *config.Topic { return l.cfg.Load() }

// MirrorState says whether the topic is a mirror's copy, and in which phase it is.
func (l *Log) MirrorState() mirrorconfig.State { return mirrorconfig.State(l.Config().MirrorState) }

// SetConfig replaces the configuration from the next append on.
func (l *Log) SetConfig(c *config.Topic) { l.cfg.Store(c) }

// SegmentCount returns the number of segments.
func (l *Log) SegmentCount() int { return len(l.segments.list()) }

// Size returns the size of all segments in bytes, without indexes.
func (l *Log) Size() (bytes int64) { return l.segments.size() }

// Err returns the failure that has stopped the log, or nil. It wraps kerr.KafkaStorageError.
func (l *Log) Err() error { return l.status.err() }
