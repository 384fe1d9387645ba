package relay

import (
	"math"

	"github.com/gracchus-mq/gracchus/relay/internal/machine"
	"github.com/gracchus-mq/gracchus/replica"
)

// partitionLog gives the relay's state machine access to the log of a partition that this broker leads. It implements
// machine.Log, which documents the methods. The state machine reads the producers' records from the log, and appends
// control records to it, which store its own state.
type partitionLog struct {
	leadership replica.Leadership
	// appending is called before control records are appended, with their number. The relay counts the unread records in the log,
	// and needs this number to keep the control records out of that count.
	appending func(records int64)
	reserve   func(bytes int) error // waits until the state machine is allowed to hold this many bytes in memory
}

func (l partitionLog) Offsets() (machine.Offsets, error) {
	log, err := l.leadership.Log()
	if err != nil {
		return machine.Offsets{}, err
	}
	// The four offsets are read one after the other, and only grow during a leadership. Reading the
	// lowest first therefore ensures Start <= Stable <= Committed <= End.
	o := machine.Offsets{Start: log.StartOffset(), Stable: log.LastStableOffset(), Committed: log.HighWatermark(), End: log.EndOffset()}
	// Check the leadership again. If this broker has become a follower meanwhile, the high watermark
	// may cover another leader's records, and would not prove that our appends are committed.
	_, err = l.leadership.Log()
	return o, err
}

func (l partitionLog) Read(buffer func(size int) []byte, from, end int64, maxBytes int) ([]byte, error) {
	log, err := l.leadership.Log()
	if err != nil {
		return nil, err
	}
	const wholeFirstBatch = true // even if it is larger than maxBytes
	r, err := log.Reader.Read(from, int32(min(maxBytes, math.MaxInt32)), end, wholeFirstBatch)
	if err != nil {
		return nil, err
	}
	defer r.Release()
	// The state machine is allowed to read UnreservedBytes without asking. A larger read must first reserve its memory. That
	// happens if a single batch is large, for example a control batch into which the relay has moved a producer's record,
	// uncompressed.
	if r.Len > machine.UnreservedBytes {
		if err := l.reserve(r.Len); err != nil {
			return nil, err
		}
	}
	return r.AppendTo(buffer(r.Len))
}

func (l partitionLog) Aborted(from, end int64) ([]machine.Aborted, error) {
	log, err := l.leadership.Log()
	if err != nil {
		return nil, err
	}
	found, err := log.Reader.AbortedTransactions(from, end)
	aborted := make([]machine.Aborted, len(found))
	for i, t := range found {
		aborted[i] = machine.Aborted{ProducerID: t.ProducerID, First: t.FirstOffset, Last: t.LastOffset}
	}
	return aborted, err
}

func (l partitionLog) Append(batches []byte, records int64) (int64, error) {
	l.appending(records)
	return l.leadership.AppendControl(batches)
}

// MaxBatchBytes returns the segment size, because an append must fit into one segment. It returns 0 if the leadership has ended.
func (l partitionLog) MaxBatchBytes() int {
	log, err := l.leadership.Log()
	if err != nil {
		return 0
	}
	return int(log.Config().SegmentBytes)
}

// Sealed returns all segments but the active one.
func (l partitionLog) Sealed() (segments []machine.Segment) {
	log, err := l.leadership.Log()
	if err != nil {
		return nil
	}
	for _, s := range log.Sealed() {
		segments = append(segments, machine.Segment{End: s.NextOffset, Bytes: s.Size})
	}
	return segments
}
