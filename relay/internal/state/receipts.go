package state

import (
	"iter"
	"maps"
	"math"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A target can lose forwarded records that it has acknowledged. So each written batch gets a receipt, which lists its forwarded records
// and their offsets in the target. The receipts are only in the relay's log. Each links to the previous one of its target, and the state
// has the newest link.

// Receipts is what the state knows about written records.
type Receipts struct {
	// Doubt is set when the relay's own log has lost steps in a gap. It ends when all targets have been searched for the records that
	// those steps have forwarded.
	Doubt Doubt

	ops        encoder // apart from the other operations, so that a broker without receipts can still replay those
	byTarget   map[protocol.TopicPartition]*Chain
	byNumber   map[int64]*Chain
	nextNumber int64
	unsaved    []*Chain // their newest receipts are in ops
	holds      []hold   // they keep the originals of recent receipts in the log; sorted by time and by location
	keepMS     int64    // from the last call of HeldFrom
	scratch    []byte   // for the records of a receipt
}

// Chain leads to the receipts of one target partition. Only the methods of Receipts change it.
type Chain struct {
	Target   protocol.TopicPartition
	TopicID  protocol.TopicID
	Newest   Link
	OpenedMS int64 // when the last batch was opened

	number int64 // stands for Target in operations
}

// Link refers to a receipt.
type Link struct {
	Step  int64 // the offset of the step that has it
	Epoch int32 // a leader epoch in which the target had its records
	End   int64 // the target's offset after its last record; 0 if there is no receipt
}

// Written is a forwarded record on a receipt.
type Written struct {
	Offset   int64 // in the target
	Location int64
	Size     int32
	Label
}

// Label tells apart the forwarded records of one original in the same target.
type Label struct {
	Kind    Kind
	Check   int    // the number of a check
	AtFault string // the topic that has not taken a failed record
}

// Doubt says that lost steps may have forwarded records. Its zero value means that there is none.
type Doubt struct {
	GapEnd  int64 // the offset after the gap
	SinceMS int64 // the lost steps have sent nothing earlier
}

// Exists reports whether there is a doubt.
func (d Doubt) Exists() bool { return d.GapEnd > 0 }

// hold keeps the log from being deleted from location on, so that lost records can be forwarded again. location is the lowest one on
// some receipts, the last of which is from atMS.
type hold struct{ atMS, location int64 }

// Receipts that are close in time share a hold, so that about maxHolds are enough however long the originals stay.
const (
	maxHolds  = 600
	minHoldMS = 100
)

// LabelOf returns the label of a queued record.
func (qs *Queues) LabelOf(rec Queued) Label {
	if rec.Kind() == Check {
		return Label{Kind: Check, Check: rec.CheckCount()}
	}
	atFault, _ := qs.TargetAtFault(rec)
	return Label{Kind: rec.Kind(), AtFault: atFault}
}

// QueuedOf returns the entry with which a written record can be queued again.
func (qs *Queues) QueuedOf(w Written) Queued {
	number := w.Check
	if w.AtFault != "" {
		number = qs.NameNumber(w.AtFault)
	}
	return NewQueued(w.Location, w.Size, w.Kind, number)
}

// Get returns the chain of a target, or nil.
func (rs *Receipts) Get(target protocol.TopicPartition) *Chain { return rs.byTarget[target] }

// All iterates over the chains, in no order.
func (rs *Receipts) All() iter.Seq[*Chain] { return maps.Values(rs.byTarget) }

// Ensure returns the chain of a target. It replaces that of an earlier topic with the same name.
func (rs *Receipts) Ensure(target protocol.TopicPartition, id protocol.TopicID) *Chain {
	if c := rs.byTarget[target]; c != nil && c.TopicID == id {
		return c
	}
	rs.Forget(target)
	c := &Chain{Target: target, TopicID: id, number: rs.nextNumber}
	rs.ops.addChain(c)
	rs.insert(c)
	return c
}

// Forget removes the chain of a target, if it has one.
func (rs *Receipts) Forget(target protocol.TopicPartition) {
	if c := rs.byTarget[target]; c != nil {
		rs.ops.op(opRemoveChain, c.number)
		rs.remove(c)
	}
}

// NoteOpening records when a batch was opened.
func (rs *Receipts) NoteOpening(c *Chain, nowMS int64) {
	rs.ops.op(opOpened, c.number, nowMS)
	c.OpenedMS = nowMS
}

// Add adds a receipt for the given records, whose offsets ascend. A step can have only one receipt for each target.
func (rs *Receipts) Add(c *Chain, epoch int32, written []Written, nowMS int64) {
	c.Newest = rs.encode(opReceipt, c, c.Newest, epoch, written, nowMS)
	rs.unsaved = append(rs.unsaved, c)
}

// Prepare is like Add, but the receipt follows previous, and counts only once SetNewest leads to it. The caller must save it,
// and put the offset of that step into the result.
func (rs *Receipts) Prepare(c *Chain, previous Link, epoch int32, written []Written, nowMS int64) Link {
	return rs.encode(opPreparedReceipt, c, previous, epoch, written, nowMS)
}

// SetNewest lets a chain end with another receipt.
func (rs *Receipts) SetNewest(c *Chain, newest Link) {
	rs.ops.setNewest(c.number, newest)
	c.Newest = newest
}

// SetDoubt begins or ends the doubt.
func (rs *Receipts) SetDoubt(d Doubt) {
	rs.ops.op(opSetDoubt, d.GapEnd, d.SinceMS)
	rs.Doubt = d
}

// TakeOperations returns the encoded operations since the last call. The result is valid until the next change.
func (rs *Receipts) TakeOperations() []byte { return rs.ops.take() }

// SavedAt must be called with the offset of the step that has got those operations.
func (rs *Receipts) SavedAt(step int64) {
	for _, c := range rs.unsaved {
		c.Newest.Step = step
	}
	rs.unsaved = rs.unsaved[:0]
}

// HeldFrom returns the lowest location on the receipts of the last keepMS, and the time at which that changes. It forgets
// older receipts. Without such a receipt the location is math.MaxInt64.
func (rs *Receipts) HeldFrom(nowMS, keepMS int64) (location, untilMS int64) {
	rs.keepMS = keepMS
	for len(rs.holds) > 0 {
		h := rs.holds[0]
		untilMS = h.atMS + keepMS
		clockWentFarBack := nowMS < h.atMS-keepMS
		if keepMS > 0 && nowMS < untilMS && !clockWentFarBack {
			return h.location, untilMS
		}
		rs.holds = rs.holds[1:]
	}
	return math.MaxInt64, 0
}

func (rs *Receipts) hold(h hold) {
	for len(rs.holds) > 0 && rs.holds[len(rs.holds)-1].location >= h.location { // the new hold covers these
		rs.holds = rs.holds[:len(rs.holds)-1]
	}
	periodMS := max(rs.keepMS/maxHolds, minHoldMS)
	if last := len(rs.holds) - 1; last >= 0 && rs.holds[last].atMS/periodMS == h.atMS/periodMS {
		rs.holds[last].atMS = max(rs.holds[last].atMS, h.atMS)
		return
	}
	rs.holds = append(rs.holds, h)
}

func (rs *Receipts) insert(c *Chain) {
	rs.byTarget[c.Target] = c
	rs.byNumber[c.number] = c
	rs.nextNumber = max(rs.nextNumber, c.number+1)
}

func (rs *Receipts) remove(c *Chain) {
	delete(rs.byTarget, c.Target)
	delete(rs.byNumber, c.number)
}
