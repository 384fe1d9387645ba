package commitlog

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Durability is the part of a log that makes the appends of a durable topic survive a power failure, and knows which ones do.
// It hands each append to the journal of the log directory. It implements journal.Log.
type Durability struct {
	*core
	flusher *Flusher
	journal *journal.Journal // nil while the log is loaded, and for a log without a store

	end       atomic.Int64 // the records below it are durable, even if they are not synced; changed with runMu held
	requested atomic.Int64 // the records below it are durable, or on their way
	hasNews   atomic.Bool  // End may have risen since the last call of TakeNews
	isClosed  atomic.Bool  // a sync has found the log closed, so nothing more becomes durable

	runMu sync.Mutex // guards the fields below; never held during I/O
	// number is in the name of the log's journalIDFile, or 0 without such a file. It and id change with the log's mu held too.
	number uint64
	id     journal.LogID
	// The last consecutive entries have the offsets from runFrom to before runTo. They count once the records before them are durable.
	runFrom, runTo int64
}

// IsOn reports whether the log's records must be durable before they are acknowledged.
func (d *Durability) IsOn() bool { return d.journal != nil && d.cfg.Load().IsDurable() }

// End returns the offset below which all records survive a power failure. It is at most the end offset.
func (d *Durability) End() int64 {
	return min(max(d.end.Load(), d.flusher.SyncedOffset()), d.offsets.end.Load())
}

// Request makes all records durable in the background, and does not block. The appends of a durable topic do that by themselves. It is
// for flush.messages, for the records from before the topic became durable, and for those of a log that has just moved here.
func (d *Durability) Request() {
	end := d.offsets.end.Load()
	if requested := d.requested.Load(); max(requested, d.End()) < end {
		d.requested.CompareAndSwap(requested, end)
		d.journal.SyncSoon(d)
	}
}

// Await returns when the records below upTo are durable, or truncated. The error wraps kerr.KafkaStorageError.
func (d *Durability) Await(upTo int64) error {
	isDurable := func() bool { return d.End() >= min(upTo, d.offsets.end.Load()) }
	d.Request()
	if err := d.journal.Wait(func() bool { return isDurable() || d.isClosed.Load() }); err != nil {
		return d.status.storageError("syncing", err)
	}
	if !isDurable() {
		return ErrClosed
	}
	return nil
}

// appendState is what Durability decides before an append becomes visible.
type appendState struct {
	isOn bool
	// mustSync means that an entry would not make the append durable. So it goes around the journal.
	mustSync bool
	span     journal.Span
}

// beforeAppend is called just before the log's end moves to end, so that Request never sees the append without its request. The caller
// holds mu.
func (d *Durability) beforeAppend(end int64) appendState {
	if !d.IsOn() {
		return appendState{}
	}
	from := d.offsets.end.Load()
	followsUnrequested := max(d.requested.Swap(end), d.End()) < from
	return appendState{
		isOn:     true,
		mustSync: followsUnrequested || d.number == 0 || d.flusher.commitSwitch.Load() != nil,
		span:     journal.Span{Log: d.id, From: from, To: end},
	}
}

// afterAppend hands the batches to the journal. The caller holds mu.
func (d *Durability) afterAppend(s appendState, batches []byte, hold *journal.Hold) {
	switch {
	case s.mustSync:
		d.journal.SyncSoon(d)
	case s.isOn:
		d.journal.Add(d, s.span, batches, hold)
	}
}

// Journaled implements journal.Log.
func (d *Durability) Journaled(s journal.Span) {
	d.runMu.Lock()
	defer d.runMu.Unlock()
	if s.Log != d.id { // the log was truncated meanwhile
		return
	}
	if s.From != d.runTo { // an append in between goes around the journal, and its sync covers the earlier run
		d.runFrom = s.From
	}
	d.runTo = s.To
	d.raise(d.flusher.SyncedOffset())
}

// raise notes that the records below offset are durable. The caller holds runMu.
func (d *Durability) raise(offset int64) {
	end := max(d.end.Load(), offset)
	if end >= d.runFrom {
		end = max(end, d.runTo)
	}
	d.end.Store(end)
	d.hasNews.Store(true)
}

// Sync implements journal.Log. Unlike Flusher.Sync, it succeeds on a disk that is too full for the log's metadata: a recovery finds the
// leader epochs in the records. It also succeeds for a closed log, which is synced or deleted.
func (d *Durability) Sync() error {
	d.syncMu.Lock()
	defer d.syncMu.Unlock()
	end := d.offsets.end.Load()
	var err error
	if !d.flusher.syncedTo(end) {
		err = d.flusher.writeMetadataAndSync()
	}
	if vfs.IsNoSpace(err) {
		err = d.flusher.syncFiles(d.flusher.takeUnsynced(nil))
	}
	if errors.Is(err, ErrClosed) {
		d.isClosed.Store(true)
		return nil
	}
	if err != nil {
		return err
	}
	d.runMu.Lock()
	defer d.runMu.Unlock()
	d.raise(max(end, d.flusher.SyncedOffset()))
	return nil
}

// TakeNews reports whether End may have risen since the last call, and for which partition. Call it when the journal announces the log.
func (d *Durability) TakeNews() (tp protocol.TopicPartition, hasNews bool) {
	if hasNews = d.hasNews.Swap(false); hasNews {
		d.status.observer.OffsetsMoved() // the checkpoint of the high watermark depends on End
	}
	return d.status.partition, hasNews
}

// NeedsSyncAtStart reports whether a log that was just opened must be synced before the last journal is dropped. After kill -9, its
// files also have records that no journal has.
func (d *Durability) NeedsSyncAtStart() bool {
	return (d.IsOn() || d.UsesJournal()) && d.End() < d.offsets.end.Load()
}
