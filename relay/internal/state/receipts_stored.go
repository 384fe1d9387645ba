package state

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A receipt lists the records of one written batch, with their offsets in the target. The receipts of a target form a chain, in which
// each has a link to the previous one. A hold keeps the originals of recent receipts in the log (receipts.go). The operations of
// Receipts are a type byte and varints, as in operations.go, but have numbers of their own. "Chain" is the number that opAddChain has
// given to a target. A link is three fields: step, epoch and end.
const (
	opAddChain    = iota + 1 // chain, partition, length of the topic's name, bytes, 16 bytes of the topic's id
	opRemoveChain            // chain
	opOpened                 // chain, time
	// opReceipt adds a receipt, and makes it the newest: chain, link to the previous one, epoch, end, lowest location, length of the
	// records, records. A record has the distances from the previous record's offset and location, its size and its tag. The tags
	// number the topics at fault within the receipt, from 1 on. The first record with a number is followed by the name: length, bytes.
	opReceipt
	opPreparedReceipt // is like opReceipt, but changes no chain
	opSetNewest       // chain, link
	opSetDoubt        // end of the gap, time
	opHold            // time, location
)

func (e *encoder) addChain(c *Chain) {
	e.op(opAddChain, c.number, int64(c.Target.Partition), int64(len(c.Target.Topic)))
	e.buf = append(e.buf, c.Target.Topic...)
	e.buf = append(e.buf, c.TopicID[:]...)
}

func (e *encoder) setNewest(chain int64, l Link) {
	e.op(opSetNewest, chain, l.Step, int64(l.Epoch), l.End)
}

// encode encodes a receipt, and returns a link to it that lacks the step.
func (rs *Receipts) encode(op byte, c *Chain, previous Link, epoch int32, written []Written, nowMS int64) Link {
	encoded := rs.scratch[:0]
	lowest := int64(math.MaxInt64)
	var offset, location int64
	var names []string
	for i := range written {
		w := &written[i]
		encoded = binary.AppendVarint(encoded, w.Offset-offset)
		encoded = binary.AppendVarint(encoded, w.Location-location)
		encoded = binary.AppendVarint(encoded, int64(w.Size))
		encoded, names = appendLabel(encoded, names, w.Label)
		offset = w.Offset
		location = w.Location
		lowest = min(lowest, location)
	}
	rs.scratch = encoded
	link := Link{Epoch: epoch, End: offset + 1}
	rs.ops.op(op, c.number, previous.Step, int64(previous.Epoch), previous.End, int64(epoch), link.End, lowest, int64(len(encoded)))
	rs.ops.buf = append(rs.ops.buf, encoded...)
	rs.hold(hold{atMS: nowMS, location: lowest})
	return link
}

// appendLabel appends a record's tag. names are the topics that have a number so far.
func appendLabel(dst []byte, names []string, l Label) ([]byte, []string) {
	if l.AtFault == "" {
		return binary.AppendVarint(dst, int64(tagOf(uint8(l.Kind), l.Check))), names
	}
	if i := slices.Index(names, l.AtFault); i >= 0 {
		return binary.AppendVarint(dst, int64(tagOf(uint8(l.Kind), i+1))), names
	}
	names = append(names, l.AtFault)
	dst = binary.AppendVarint(dst, int64(tagOf(uint8(l.Kind), len(names))))
	dst = binary.AppendVarint(dst, int64(len(l.AtFault)))
	return append(dst, l.AtFault...), names
}

// Checkpoint yields operations that rebuild the Receipts, in parts of about maxBytes. There must be no unsaved changes.
func (rs *Receipts) Checkpoint(maxBytes int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var e encoder
		flushIfFull := func() bool { return len(e.buf) < maxBytes || yield(e.take()) }
		for c := range rs.All() {
			e.addChain(c)
			e.setNewest(c.number, c.Newest)
			e.op(opOpened, c.number, c.OpenedMS)
			if !flushIfFull() {
				return
			}
		}
		for _, h := range rs.holds {
			e.op(opHold, h.atMS, h.location)
			if !flushIfFull() {
				return
			}
		}
		if rs.Doubt.Exists() {
			e.op(opSetDoubt, rs.Doubt.GapEnd, rs.Doubt.SinceMS)
		}
		if len(e.buf) > 0 {
			yield(e.take())
		}
	}
}

// receiptOp is a decoded operation. Only the fields of its kind are set.
type receiptOp struct {
	kind    byte
	chain   Chain // its number, and the fields that the operation sets
	before  Link  // the link of a receipt to the previous one
	hold    hold
	written []byte
	doubt   Doubt
}

func (d *decoder) time() int64 { return d.number(math.MinInt64, math.MaxInt64) }

func (d *decoder) topicName() string {
	return string(d.bytes(int(d.number(0, protocol.MaxTopicNameLength))))
}

func (d *decoder) link() Link { return Link{Step: d.offset(), Epoch: d.int32(), End: d.offset()} }

func (d *decoder) receiptOp() receiptOp {
	op := receiptOp{kind: d.bytes(1)[0]}
	if op.kind <= opSetNewest {
		op.chain.number = d.number(0, math.MaxInt64-1)
	}
	switch op.kind {
	case opAddChain:
		op.chain.Target.Partition = d.int32()
		op.chain.Target.Topic = d.topicName()
		op.chain.TopicID = protocol.TopicID(d.bytes(len(protocol.TopicID{})))
	case opRemoveChain:
	case opOpened:
		op.chain.OpenedMS = d.time()
	case opReceipt, opPreparedReceipt:
		op.before = d.link()
		op.chain.Newest = Link{Epoch: d.int32(), End: d.offset()}
		op.hold.location = d.offset()
		op.written = d.bytes(int(d.number(0, int64(len(d.buf)))))
	case opSetNewest:
		op.chain.Newest = d.link()
	case opSetDoubt:
		op.doubt = Doubt{GapEnd: d.offset(), SinceMS: d.time()}
	case opHold:
		op.hold = hold{atMS: d.time(), location: d.offset()}
	default:
		d.bad = true
	}
	return op
}

var errMalformedReceipts = fmt.Errorf("%w: receipts", ErrMalformed)

// Replay applies the operations of the control batch at the offset step, which was written at atMS.
func (rs *Receipts) Replay(ops []byte, step, atMS int64) error {
	for d := (decoder{buf: ops}); d.at < len(ops); {
		op := d.receiptOp()
		c := rs.byNumber[op.chain.number]
		needsChain := op.kind >= opRemoveChain && op.kind <= opSetNewest
		if d.bad || needsChain && c == nil {
			return errMalformedReceipts
		}
		switch op.kind {
		case opAddChain:
			rs.insert(new(op.chain))
		case opRemoveChain:
			rs.remove(c)
		case opOpened:
			c.OpenedMS = op.chain.OpenedMS
		case opReceipt:
			c.Newest = op.chain.Newest
			c.Newest.Step = step
			rs.hold(hold{atMS: atMS, location: op.hold.location})
		case opPreparedReceipt:
			rs.hold(hold{atMS: atMS, location: op.hold.location})
		case opSetNewest:
			c.Newest = op.chain.Newest
		case opSetDoubt:
			rs.Doubt = op.doubt
		case opHold:
			rs.hold(op.hold)
		}
	}
	return nil
}

// ReceiptIn returns the chain's receipt among the operations of a step.
func (c *Chain) ReceiptIn(ops []byte) (written []Written, previous Link, err error) {
	for d := (decoder{buf: ops}); d.at < len(ops); {
		op := d.receiptOp()
		if d.bad {
			break
		}
		if isReceipt := op.kind == opReceipt || op.kind == opPreparedReceipt; isReceipt && op.chain.number == c.number {
			written, err = decodeWritten(op.written)
			return written, op.before, err
		}
	}
	return nil, Link{}, errMalformedReceipts
}

func decodeWritten(encoded []byte) (written []Written, err error) {
	var w Written
	names := []string{""} // by their numbers
	for d := (decoder{buf: encoded}); d.at < len(encoded); {
		w.Offset += d.offset()
		w.Location += d.number(-w.Location, math.MaxInt64-w.Location)
		w.Size = d.int32()
		t := d.tag()
		w.Label = Label{Kind: Kind(t.kind())}
		switch {
		case w.Kind == Check:
			w.Check = t.number()
		case t.number() < len(names):
			w.AtFault = names[t.number()]
		default:
			w.AtFault = d.topicName()
			names = append(names, w.AtFault)
		}
		if d.bad || w.Kind >= Kinds {
			return nil, errMalformedReceipts
		}
		written = append(written, w)
	}
	return written, nil
}
