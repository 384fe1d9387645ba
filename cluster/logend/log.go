package logend

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Log describes a replica's log for an election. Kafka sends only the End.
type Log struct {
	End End
	// Doubt says why the log may have lost records. It is Rebooted if the broker has sent only the End, because nothing then
	// shows that the log is intact.
	Doubt replicastatus.Doubt
	// Committed is the highest high watermark that the replica knows. It is beyond End if the log has lost committed records.
	Committed int64
	// Epochs has the last leader epochs with records, in ascending order. There are at most MaxEpochs.
	Epochs []EpochStart
	// Waits is set while the replica is the elected leader, and does not lead yet.
	Waits bool
	// Waited is how long the replica has waited, if its wait has a time limit. If another replica is elected in its place, that one
	// continues the wait, and does not start it again.
	Waited time.Duration
	// Limit bounds the offsets that the log may have lost: all that the replica has acknowledged are below it, or below End. It is
	// replicastatus.NoLimit if the replica does not know that.
	Limit int64
	// AfterReboot means that the replica's host has restarted without a clean stop, and that this explains the Doubt.
	AfterReboot bool
	// WasDurable means that only the reboot has raised the Doubt, and that the replica had all acknowledged records on its disk.
	WasDurable bool
	// HasFutureEpoch means that End.Epoch is above the partition's leader epoch, as the replica knows it. No leader can have written that.
	HasFutureEpoch bool
}

// EpochStart is a leader epoch and its first offset.
type EpochStart struct {
	Epoch  int32
	Offset int64
}

// MaxEpochs is the number of leader epochs that a Log describes.
const MaxEpochs = 32

func onlyEnd(end End) Log { return Log{End: end, Doubt: replicastatus.Rebooted} }

// Fork returns an offset from which two logs certainly have different records. At that offset, one log begins a later
// leader epoch, while the other log continues its last epoch. Fork returns false if one log may be a prefix of the other.
// For example, if one log ends at offset 20 in epoch 3, and the other begins epoch 4 at offset 15, they fork at 15.
//
// Fork does not compare the first offsets of the same epoch in the two logs, because a difference there proves no fork.
// Compaction may have removed the first records of the epoch before one of the replicas fetched them.
func Fork(a, b Log) (offset int64, found bool) {
	older, newer := a, b
	if a.End.Epoch > b.End.Epoch {
		older = b
		newer = a
	}
	if older.End.Epoch == UnknownEpoch {
		return 0, false
	}
	for _, start := range newer.Epochs {
		if start.Epoch > older.End.Epoch {
			return start.Offset, start.Offset < older.End.Offset
		}
	}
	return 0, false
}

// These tagged fields of a partition in an OffsetForLeaderEpoch response have all of a Log but its End. A later release may
// append to them.
const (
	detailsTag = 10_000
	lossTag    = 10_001 // Limit and AfterReboot
	futureTag  = 10_002 // empty; it is there if HasFutureEpoch is set
	durableTag = 10_003 // empty; it is there if WasDurable is set
)

// WriteDetails adds everything but the End to the partition of a response.
func (l Log) WriteDetails(tags *kmsg.Tags) {
	tags.Set(detailsTag, l.encodeDetails())
	tags.Set(lossTag, wire.AppendBool(wire.AppendInt64(nil, l.Limit), l.AfterReboot))
	if l.HasFutureEpoch {
		tags.Set(futureTag, nil)
	}
	if l.WasDurable {
		tags.Set(durableTag, nil)
	}
}

func (l Log) encodeDetails() []byte {
	field := []byte{byte(l.Doubt)}
	field = wire.AppendInt64(field, l.Committed)
	field = wire.AppendBool(field, l.Waits)
	field = wire.AppendInt64(field, l.Waited.Milliseconds())
	field = wire.AppendArrayLen(field, len(l.Epochs), true)
	for _, start := range l.Epochs {
		field = wire.AppendInt32(field, start.Epoch)
		field = wire.AppendInt64(field, start.Offset)
	}
	return field
}

// readLog reads the partition of a response. Malformed details count as missing.
func readLog(p *kmsg.OffsetForLeaderEpochResponseTopicPartition) Log {
	var details, loss []byte
	var hasFutureEpoch, wasDurable bool
	p.UnknownTags.Each(func(tag uint32, field []byte) {
		switch tag {
		case detailsTag:
			details = field
		case lossTag:
			loss = field
		case futureTag:
			hasFutureEpoch = true
		case durableTag:
			wasDurable = true
		}
	})
	end := End{Epoch: p.LeaderEpoch, Offset: p.EndOffset}
	log, ok := decodeDetails(end, details)
	if !ok {
		return onlyEnd(end)
	}
	log.HasFutureEpoch = hasFutureEpoch
	log.WasDurable = wasDurable
	r := wire.NewReader(loss, true)
	log.Limit = r.Int64()
	log.AfterReboot = r.Bool()
	if r.Failed() && log.Doubt.Proven() { // the broker does not know the field
		log.Limit = replicastatus.NoLimit
	}
	return log
}

func decodeDetails(end End, field []byte) (Log, bool) {
	const epochSize = 4 + 8
	r := wire.NewReader(field, true)
	log := Log{End: end}
	log.Doubt = replicastatus.Doubt(r.Int8())
	log.Committed = r.Int64()
	log.Waits = r.Bool()
	log.Waited = time.Duration(r.Int64()) * time.Millisecond
	count := r.ArrayLen(epochSize)
	if count > MaxEpochs {
		return Log{}, false
	}
	for range count {
		epoch := r.Int32()
		offset := r.Int64()
		log.Epochs = append(log.Epochs, EpochStart{epoch, offset})
	}
	return log, !r.Failed()
}
