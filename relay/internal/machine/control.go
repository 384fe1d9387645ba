package machine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// A relay stores its own state in the partition's log, and this file encodes that state. There are three kinds of record:
//
//   - A "step" has the changes of the state since the previous step.
//   - A "checkpoint" has the whole state, in one or more parts.
//   - A "move" has a producer's record that was written again, so that its old segment can be deleted.
//
// These records are in control batches without a producer id. Clients cannot write such batches, and consumers skip them. The key
// of each record is controlKey. Its value begins with the version and the kind, and goes on as follows:
//
//	step, checkpoint   the offset at which a new leader begins to replay the log, then changes as package state encodes them
//	move               the record's original offset ("source"), append time and codec, then the record as in a batch
//
// Numbers are varints. A batch has one step, one part of a checkpoint, or any number of moves.
const (
	// controlVersion is the version of steps and checkpoints. Stored logs also have version 1, which is the same without the
	// operations of the deduplication window.
	controlVersion = 2
	moveVersion    = 1
)

// controlKey has the form of Kafka's keys of control records: an int16 version (0), and an int16 type (18258, "GR" in ASCII).
var controlKey = []byte{0, 0, 0x47, 0x52}

// receiptsKey names the header of a step or checkpoint that has the operations of state.Receipts.
var receiptsKey = []byte("r")

type controlKind byte

const (
	kindStep            controlKind = iota + 1
	kindCheckpointBegin             // the first part of a checkpoint
	kindCheckpointPart              // a later part
	kindMove
)

// ErrNewerFormat means that a later release has written the partition's state.
var ErrNewerFormat = errors.New("a later release of Gracchus wrote this relay state; upgrade this broker, or move the leadership")

// control is a step or a part of a checkpoint.
type control struct {
	kind       controlKind
	checkpoint int64  // the offset of the last complete checkpoint, where a replay begins
	operations []byte // the changes, as package state encodes them
	receipts   []byte // those of state.Receipts
}

func (c control) appendTo(dst []byte) []byte {
	dst = append(dst, controlVersion, byte(c.kind))
	dst = binary.AppendVarint(dst, c.checkpoint)
	return append(dst, c.operations...)
}

// controlKindOf reads the value of a batch's first record, and returns its kind and the bytes after
// the kind. The kind is 0 if the batch is not a control batch of the relay.
func controlKindOf(b record.Batch) (kind controlKind, rest []byte, err error) {
	if b.Magic() != 2 || !b.IsControl() || b.HasProducerID() {
		return 0, nil, nil
	}
	if err := b.CheckCRC(); err != nil {
		return 0, nil, fmt.Errorf("control batch at offset %d: %w", b.BaseOffset(), err)
	}
	var r record.Record
	_, ok := r.Decode(b.Payload())
	switch {
	case !ok || !bytes.Equal(r.Key, controlKey):
		return 0, nil, nil
	case len(r.Value) > 0 && r.Value[0] > controlVersion: // byte 0 is the version
		return 0, nil, fmt.Errorf("version %d at offset %d: %w", r.Value[0], b.BaseOffset(), ErrNewerFormat)
	case len(r.Value) < 2 || r.Value[1] == 0 || controlKind(r.Value[1]) > kindMove: // byte 1 is the kind
		return 0, nil, fmt.Errorf("offset %d: %w", b.BaseOffset(), state.ErrMalformed)
	}
	return controlKind(r.Value[1]), r.Value[2:], nil
}

// hasMoves reports whether the first record of a batch is a move. It does not verify the checksum.
func hasMoves(b record.Batch) bool {
	var r record.Record
	_, ok := r.Decode(b.Payload())
	return ok && bytes.Equal(r.Key, controlKey) && bytes.HasPrefix(r.Value, []byte{moveVersion, byte(kindMove)})
}

// parseControl returns the step or the part of a checkpoint in a batch. ok is false for other batches.
func parseControl(b record.Batch) (c control, ok bool, err error) {
	kind, rest, err := controlKindOf(b)
	if err != nil {
		return c, false, err
	}
	if kind == 0 || kind == kindMove { // the batch is not the relay's, or has moves
		return c, false, nil
	}
	checkpoint, n := binary.Varint(rest)
	if n <= 0 {
		return c, false, fmt.Errorf("offset %d: %w", b.BaseOffset(), state.ErrMalformed)
	}
	c = control{kind: kind, checkpoint: checkpoint, operations: rest[n:]}
	var r record.Record
	r.Decode(b.Payload()) // controlKindOf has checked it
	for h := range r.Headers() {
		if bytes.Equal(h.Key, receiptsKey) {
			c.receipts = h.Value
		}
	}
	return c, true, nil
}

// moveOverhead is an upper bound of the bytes that a move adds to a record, including the header of
// its batch.
const moveOverhead = 128

func appendMove(dst []byte, m *message) []byte {
	dst = append(dst, moveVersion, byte(kindMove))
	dst = binary.AppendVarint(dst, m.sourceOffset)
	dst = binary.AppendVarint(dst, m.appendMS)
	dst = append(dst, byte(m.codec))
	return append(dst, m.encoded...)
}

// parseMove reads the value of a move into m.
func parseMove(value []byte, m *message) (ok bool) {
	if len(value) < 2 {
		return false
	}
	value = value[2:] // skips the version and the kind
	for _, field := range []*int64{&m.sourceOffset, &m.appendMS} {
		v, n := binary.Varint(value)
		if n <= 0 || n == len(value) { // the varint is invalid, or the next field is missing
			return false
		}
		*field = v
		value = value[n:]
	}
	m.codec = record.Codec(value[0])
	m.encoded = value[1:]
	_, ok = m.Decode(m.encoded)
	return ok
}
