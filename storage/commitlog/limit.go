package commitlog

import (
	"math"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Limit is the part of a log that knows which offsets may be acknowledged.
//
// A replica acknowledges only "covered" offsets. In a durable topic, those are the durable ones. In any other topic, a power failure takes
// records, and with them the knowledge of their offsets. So the log's "offset limit" is stored ahead of its end, as databases do for
// sequences, and the offsets below it are covered too. After a power failure, all acknowledged offsets are below the log's end or its limit.
type Limit struct {
	*core
	flusher    *Flusher
	durability *Durability
	store      LimitStore // nil: all offsets count as covered

	limit    atomic.Int64 // at most the stored limit
	renewAt  atomic.Int64 // an append that passes this offset asks for a higher limit
	appended atomic.Int64 // the records that were appended since the last call of TakeAppended
}

// LimitStore stores the offset limits of the logs in one log directory. It uses [Limit.Lower] and [Limit.Set].
type LimitStore interface {
	// RenewSoon asks for a higher limit in the background. It is called with the log's locks held, and must not block.
	RenewSoon(protocol.TopicPartition)
	// Renew returns when the limit is beyond upTo, or cannot be stored.
	Renew(tp protocol.TopicPartition, upTo int64)
}

// CoveredEnd returns the offset below which the log's records may be acknowledged. It is at most the end offset.
func (l *Limit) CoveredEnd() int64 {
	end := l.offsets.end.Load() // read it before the limit; see Lower
	if l.store == nil {
		return end
	}
	if !l.IsNeeded() {
		return l.durability.End()
	}
	return min(end, max(l.limit.Load(), l.durability.End()))
}

// Cover waits until the offsets below upTo are covered. Callers share one write, also those of different logs. If the disk has no
// room for that write, Cover syncs the log. Errors are those of [Flusher.Sync].
func (l *Limit) Cover(upTo int64) error {
	if l.CoveredEnd() >= upTo || l.store == nil {
		return nil
	}
	if !l.IsNeeded() {
		return l.durability.Await(upTo)
	}
	l.store.Renew(l.status.partition, upTo)
	if l.CoveredEnd() >= upTo {
		return nil
	}
	return l.flusher.Sync(upTo)
}

// IsNeeded is false for a durable topic.
func (l *Limit) IsNeeded() bool { return !l.cfg.Load().IsDurable() }

// Lower must be called before a lower limit is stored. It returns the lowest limit that may be stored: records beyond the
// wanted one may have been acknowledged just before the call.
func (l *Limit) Lower(wanted int64) int64 {
	lower(&l.limit, wanted)
	end := l.offsets.end.Load()
	if end <= l.flusher.SyncedOffset() {
		return wanted
	}
	return max(wanted, end)
}

// Set takes over a limit that has been stored. An append that passes renewAt asks for the next one.
func (l *Limit) Set(limit, renewAt int64) {
	l.limit.Store(limit)
	l.renewAt.Store(renewAt)
}

// Appended returns how many records were appended since the last call of TakeAppended.
func (l *Limit) Appended() int64 { return l.appended.Load() }

// TakeAppended is Appended, and begins to count anew.
func (l *Limit) TakeAppended() int64 { return l.appended.Swap(0) }

// noteAppend is called after an append of this many records. The caller holds mu.
func (l *Limit) noteAppend(records, end int64) {
	if l.store == nil || records == 0 || !l.IsNeeded() {
		return
	}
	l.appended.Add(records)
	if end > l.renewAt.Load() {
		l.renewAt.Store(math.MaxInt64) // ask only once
		l.store.RenewSoon(l.status.partition)
	}
}
