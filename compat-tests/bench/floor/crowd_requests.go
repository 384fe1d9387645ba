package floor

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// A floorCrowd reads requests and writes answers without allocations. It knows only the versions that wire
// sends, with one topic and no tags.

func floorGreeting() []byte {
	r := &kmsg.ApiVersionsResponse{Version: wire.Versions[kmsg.ApiVersions]}
	listServed(r)
	return r.AppendTo(nil)
}

func (f *floorCrowd) handle(c *floorClient, frame []byte) error {
	r := &kbin.Reader{Src: frame}
	key, _, correlation := kmsg.Key(r.Int16()), r.Int16(), r.Int32()
	r.Span(int(r.Int16()) + 1) // client id and tags
	switch key {
	case kmsg.ApiVersions:
		c.answer = append(f.begin(c, correlation)[:8], f.greeting...) // its header has no tags
	case kmsg.InitProducerID:
		c.answer = (&kmsg.InitProducerIDResponse{Version: wire.Versions[key]}).AppendTo(f.begin(c, correlation))
	case kmsg.Produce:
		if err := f.produce(c, correlation, r); err != nil {
			return err
		}
	case kmsg.Fetch:
		f.fetch(c, correlation, r)
	case kmsg.OffsetCommit:
		f.commit(c, correlation, r)
	default:
		return fmt.Errorf("request with key %d", key)
	}
	return r.Complete()
}

// begin returns the header of an answer. The caller completes it in c.answer, which is sent after the next write.
func (f *floorCrowd) begin(c *floorClient, correlation int32) []byte {
	f.answered = append(f.answered, c)
	return append(kbin.AppendInt32(append(c.answer[:0], 0, 0, 0, 0), correlation), 0)
}

func (f *floorCrowd) produce(c *floorClient, correlation int32, r *kbin.Reader) error {
	r.Span(1 + 2 + 4 + 1) // no transactional id, acks, timeout, one topic
	out := kbin.AppendCompactBytes(kbin.AppendCompactArrayLen(f.begin(c, correlation), 1), r.CompactBytes())
	n := int(r.CompactArrayLen())
	out = kbin.AppendCompactArrayLen(out, n)
	for range n {
		partition, batch, _ := r.Int32(), r.CompactBytes(), r.Int8()
		if err := checkFloorBatch(batch); err != nil {
			return err
		}
		p := &f.partitions[partition]
		binary.BigEndian.PutUint64(batch, uint64(p.end))
		f.store(p, batch)
		out = kbin.AppendInt64(kbin.AppendInt16(kbin.AppendInt32(out, partition), 0), p.end)
		out = kbin.AppendInt64(kbin.AppendInt64(out, -1), 0) // append time, log start
		out = append(out, 1, 0, 0)                           // no record errors, message or tags
		p.end += int64(binary.BigEndian.Uint32(batch[wire.UpToLastDelta-4:])) + 1
	}
	c.answer = append(out, 0, 0, 0, 0, 0, 0) // tags, throttle time, tags
	return nil
}

// fetch answers the first fetch of a consumer at once. Later ones wait for records. Without a session, it
// reads the partitions from each request.
func (f *floorCrowd) fetch(c *floorClient, correlation int32, r *kbin.Reader) {
	r.Span(4 + 4 + 4 + 1 + 4) // wait, least and most bytes, isolation, session
	c.fetch, c.waits = correlation, true
	first, epoch := len(c.partitions) == 0, r.Int32()
	if epoch != wire.NoSession {
		c.session = 1
	}
	if first || epoch == wire.NoSession {
		c.partitions = c.partitions[:0]
		r.CompactArrayLen()
		c.topic = r.Uuid()
		for range r.CompactArrayLen() {
			partition := r.Int32()
			r.Span(4 + 8 + 4 + 8 + 4 + 1) // epochs, offsets, most bytes, tags
			c.partitions, f.partitions[partition].consumer = append(c.partitions, partition), c
		}
	}
	if first || slices.ContainsFunc(c.partitions, func(p int32) bool { return len(f.partitions[p].unread) > 0 }) {
		f.deliver(c)
	}
}

// deliver answers a fetch with all batches that the consumer does not have yet. Without a session, the
// response also lists the partitions that have none.
func (f *floorCrowd) deliver(c *floorClient) {
	out := append(f.begin(c, c.fetch), 0, 0, 0, 0, 0, 0) // throttle time, no error
	out = kbin.AppendInt32(out, c.session)
	out = kbin.AppendUuid(kbin.AppendCompactArrayLen(out, 1), c.topic)
	n := 0
	for _, partition := range c.partitions {
		if c.session == 0 || len(f.partitions[partition].unread) > 0 {
			n++
		}
	}
	out = kbin.AppendCompactArrayLen(out, n)
	for _, partition := range c.partitions {
		if p := &f.partitions[partition]; c.session == 0 || len(p.unread) > 0 {
			out = kbin.AppendInt16(kbin.AppendInt32(out, partition), 0)
			out = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(out, p.end), p.end), 0)
			out = kbin.AppendInt32(append(out, 0), -1) // no aborted transactions, no preferred replica
			out = append(kbin.AppendCompactBytes(out, p.unread), 0)
			p.unread = p.unread[:0]
		}
	}
	c.answer, c.waits = append(out, 0, 0), false
}

// commit stores the request for one offset in the partition of its group, with the header of a batch.
func (f *floorCrowd) commit(c *floorClient, correlation int32, r *kbin.Reader) {
	request := r.Src
	p := &f.partitions[setup.OffsetsPartition(r.UnsafeCompactString())]
	var header [61]byte
	binary.BigEndian.PutUint32(header[wire.UpToCRC:], crc32.Checksum(request, wire.Castagnoli))
	f.store(p, header[:])
	f.store(p, request)
	r.Int32()        // generation
	r.CompactBytes() // member
	r.Span(1 + 1)    // no instance id, one topic
	out := append(f.begin(c, correlation), 0, 0, 0, 0)
	out = kbin.AppendCompactBytes(kbin.AppendCompactArrayLen(out, 1), r.CompactBytes())
	r.CompactArrayLen()
	out = kbin.AppendInt32(kbin.AppendCompactArrayLen(out, 1), r.Int32())
	c.answer = append(out, 0, 0, 0, 0, 0) // no error, tags
}
