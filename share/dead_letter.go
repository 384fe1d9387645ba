package share

import (
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file builds a dead letter. Its headers say where its record is, and why it failed.
//
// A group can read a dead letter topic, and so make dead letters from dead letters. Two headers serve to end loops of such groups:
// "path" lists the topics that the record has passed, and "hops" counts the earlier dead letters in the chain.

// maxHops is how often a dead letter can be made from a dead letter. It ends the loops that the path does not show, because
// the path starts anew when a client copies a record to another topic. deadLetter.loops enforces it.
const maxHops = 8

// deadLetter is a dead letter before it is written.
type deadLetter struct {
	queue.DeadLetter
	hops        int           // 0 unless the record is a dead letter itself
	recordPath  string        // the topics that the record has passed, up to the one that it is in now; see pathOf
	content     record.Record // empty if the dead letter omits the record's content, or if batch has it
	batch       record.Batch  // the complete dead letter, if the record is large
	note        string        // the sentence that says why the content is missing
	undecodable error         // why the record's batch cannot be decoded
}

// isKept reports whether a dead letter keeps its record's header with this name. It drops the headers that it gets anew.
func isKept(name []byte) bool {
	switch string(name) {
	case sharestatus.HeaderTopic, sharestatus.HeaderPartition, sharestatus.HeaderOffset, sharestatus.HeaderGroup,
		sharestatus.HeaderDeliveryCount, sharestatus.HeaderMessage, sharestatus.HeaderHops, sharestatus.HeaderPath:
		return false
	}
	return true
}

// origin says where dead letters come from, and where they go.
type origin struct {
	group       string
	source      protocol.TopicPartition
	target      string // the dead letter topic
	withContent bool   // the dead letter gets the record's key, value and headers
}

func causeText(cause state.Cause) string {
	switch cause {
	case state.Rejected:
		return "A consumer has rejected the record."
	case state.LockExpired:
		return "The record has reached the delivery limit. Its last lock has expired."
	case state.TTLExpired:
		return "The record has expired: it is older than gracchus.message.ttl.ms."
	}
	return "The record has reached the delivery limit."
}

// appendTo adds the dead letter to a batch. content has the key, the value and the headers to copy.
func (l *deadLetter) appendTo(b *record.Builder, o origin, content *record.Record) {
	message := causeText(l.Cause)
	if l.note != "" {
		message += " " + l.note
	}
	var headers []record.Header
	add := func(name, value string) {
		headers = append(headers, record.Header{Key: []byte(name), Value: []byte(value)})
	}
	add(sharestatus.HeaderTopic, o.source.Topic)
	add(sharestatus.HeaderPartition, strconv.Itoa(int(o.source.Partition)))
	add(sharestatus.HeaderOffset, strconv.FormatInt(l.Offset, 10))
	add(sharestatus.HeaderGroup, o.group)
	add(sharestatus.HeaderDeliveryCount, strconv.Itoa(int(l.Count)))
	add(sharestatus.HeaderMessage, message)
	if l.hops > 0 {
		add(sharestatus.HeaderHops, strconv.Itoa(l.hops))
		add(sharestatus.HeaderPath, l.path(o))
	}
	b.AppendCopy(time.Now().UnixMilli(), content, isKept, headers...)
}

// fill copies what the dead letter needs from its record. It returns the size of the copied record, or 0.
//
// A small record is cloned, and its dead letter is built later. For a large record, fill builds the dead letter at once, and
// compresses it like the record's batch. The reason is that the broker limits the memory of decompressed batches, and an
// uncompressed clone would escape that limit.
func (l *deadLetter) fill(r *record.Record, codec record.Codec, o origin) (size int, err error) {
	l.note = ""
	l.hops = nextHops(r)
	l.recordPath = pathOf(r, o.source.Topic)
	switch {
	case !o.withContent:
		return 0, nil
	case r.Size() < roundBytes:
		l.content = r.Clone()
	default:
		b := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
		l.appendTo(b, o, r)
		l.batch, err = b.Build()
	}
	return r.Size(), err
}

// nextHops returns the value of the hops header for a record's dead letter. It is 0 if the record is no dead letter itself, and
// maxHops+1 if the record has made too many hops to get a dead letter.
func nextHops(r *record.Record) int {
	var last []byte   // the value of the last HeaderHops
	isLetter := false // every dead letter has HeaderTopic, but the first one in a chain has no HeaderHops
	for h := range r.Headers() {
		switch string(h.Key) {
		case sharestatus.HeaderHops:
			last = h.Value
			isLetter = true
		case sharestatus.HeaderTopic:
			isLetter = true
		}
	}
	if !isLetter {
		return 0
	}
	hops, _ := strconv.Atoi(string(last))
	return min(max(hops, 0), maxHops) + 1 // a client can write any number into the header
}
