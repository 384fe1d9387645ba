package machine

import (
	"bytes"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// Leadership identifies one leader's term, in which a target partition can lose no acknowledged record.
type Leadership struct {
	TopicID protocol.TopicID
	Epoch   int32
}

// Inspection asks the caller which forwarded records a target has. The caller reports a Finding. There is no Send for that target
// meanwhile.
//
// If End is above 0, the caller asks the target where Epoch ends. If that is below End, it reads the target from there on.
// If SinceMS is above 0, it reads at least the records since that time.
type Inspection struct {
	Target protocol.TopicPartition
	// Leadership is the one that must answer. If IsKnown is false, the caller only finds out whether the target exists.
	Leadership Leadership
	IsKnown    bool
	Epoch      int32 // the leader epoch of the target's newest receipt
	End        int64 // the offset after the records of that receipt, or 0
	SinceMS    int64 // from this time on, lost steps may have forwarded records; or 0

	sourcePrefix []byte // begins the header relay.source of this relay partition's records
}

// Finding is the result of an Inspection.
type Finding struct {
	Inspection
	// Err asks for another inspection after a pause.
	Err error
	// Impossible means that no inspection can succeed, for example because the target does not exist.
	Impossible bool
	// EpochEnd is the offset at which Inspection.Epoch ends.
	EpochEnd int64

	offsets  map[forwardedID]int64 // where the target has the forwarded records of this relay partition
	readTo   int64                 // the end of the last batch that was read, or 0
	hasHoles bool                  // compaction has removed some of the records
}

// forwardedID identifies a forwarded record in a target.
type forwardedID struct {
	source int64
	state.Label
}

// Read must be called with each batch that the caller reads, in order.
func (f *Finding) Read(b record.Batch) {
	if f.readTo > 0 && b.BaseOffset() > f.readTo {
		f.hasHoles = true
	}
	f.readTo = record.EntryEnd(b)
	if mayBeForwarded := b.Magic() == 2 && b.HasProducerID() && !b.IsTransactional() && !b.IsControl(); !mayBeForwarded {
		return
	}
	if int64(b.Count()) < f.readTo-b.BaseOffset() {
		f.hasHoles = true
	}
	for r, err := range b.Records(maxOpenBytes(b)) {
		if err != nil { // no consumer can read these records either
			return
		}
		id, isForwarded := f.idOf(r)
		if !isForwarded { // a batch has only the records of one writer
			return
		}
		if f.offsets == nil {
			f.offsets = map[forwardedID]int64{}
		}
		f.offsets[id] = b.BaseOffset() + int64(r.OffsetDelta)
	}
}

// idOf reads the headers that batchBuilder.add has written.
func (f *Finding) idOf(r record.Record) (id forwardedID, isForwarded bool) {
	for h := range r.Headers() {
		switch string(h.Key) {
		case header.Source:
			offset, isOwn := bytes.CutPrefix(h.Value, f.sourcePrefix)
			source, err := strconv.ParseInt(string(offset), 10, 64)
			id.source = source
			isForwarded = isOwn && err == nil
		case header.Check:
			id.Kind = state.Check
			id.Check, _ = strconv.Atoi(string(h.Value)) // 0 matches no check
		case header.Error:
			id.Kind = state.KindOfError(string(h.Value))
		case header.Target:
			id.AtFault = string(h.Value)
		}
	}
	return id, isForwarded
}

// Repair tells the caller what an inspection has changed.
type Repair struct {
	Target protocol.TopicPartition
	Resent int // the forwarded records that the target had lost, and that are queued again
	Found  int // the queued records that the target has already
}

// Loss is a range of a target's offsets with lost records whose originals are deleted. The caller must record it, and then call
// Machine.LossRecorded.
type Loss struct {
	Target   protocol.TopicPartition
	From, To int64
}
