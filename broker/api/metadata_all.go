package api

import (
	"errors"
	"io"
	"sort"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file responds to Metadata requests for all topics. The MetadataCache divides the topics into blocks, and keeps each block in
// encoded form. A response has one part for each block: the block's bytes without the topics that the client is not allowed to
// describe.
//
// The response is never built in memory. The method open computes its size, and the server reads it piece by piece with ReadAt.

// allTopics is the list of topics in one response. The server reads it like a file while it sends the response, and ReadAt
// copies the bytes from the MetadataCache.
type allTopics struct {
	cache  *MetadataCache
	toSend atomic.Pointer[topicsToSend] // the cache sets it to nil if a slow client keeps too much old metadata alive

	subject acl.Subject
	count   int // the number of topics that the client may describe
	parts   [topicBlockCount]topicsPart
}

// topicsToSend is the state of the cluster that a response describes.
type topicsToSend struct {
	writer metadataWriter // encodes for the request's version and listener; has the snapshot of the cluster
	blocks *[topicBlockCount]*topicBlock
	// When topics change, the cache replaces their blocks, and adds the old memory to a running total. replacedBytesAtStart is that
	// total when the response began. The growth since then is the outdated metadata that this response may keep alive.
	replacedBytesAtStart int64
}

// topicsPart is the part of a response that comes from one block.
type topicsPart struct {
	end    int    // the position after the part, counted from the first topic of the response
	hidden []byte // has a bit for each topic that the client may not describe; nil if there is none
}

// hides reports whether the topic with this index in the block is hidden. Its bit is number topic%8 of byte topic/8.
func (p *topicsPart) hides(topic int) bool {
	return p.hidden != nil && p.hidden[topic/8]&(1<<(topic%8)) != 0
}

// appendAllTopics appends the body of a response about all topics that the sender may describe.
func (h *metadata) appendAllTopics(r *server.Request, w *metadataWriter, response *server.Response) error {
	topics, size := h.cache.open(w, r.Subject())
	response.Buf = w.head(response.Buf, h.clusterID)
	response.Buf = wire.AppendArrayLen(response.Buf, topics.count, w.flexible)
	err := response.AppendRange(server.Range{File: topics, Len: size, Owner: topics}) // the server calls the Owner's Release
	if err != nil {
		return err
	}
	response.Buf = w.tail(response.Buf)
	return nil
}

// open returns the topics that a subject may describe, and their size in bytes. It sets w.snapshot to the snapshot that
// the topics come from. The caller must release the topics.
func (c *MetadataCache) open(w *metadataWriter, subject acl.Subject) (a *allTopics, size int) {
	a = &allTopics{cache: c, subject: subject}
	// The response is sent after the request has ended, so its writer must not refer to the request.
	w.sender = nil
	toSend := c.register(a, w)
	describesAll := subject.AllowsAll(acl.Describe, acl.Topic)
	for i, block := range toSend.blocks {
		part := &a.parts[i]
		if block != nil {
			visible := len(block.topics)
			if !describesAll {
				part.hidden, visible = hiddenTopics(block, subject)
			}
			if visible > 0 {
				size += part.size(c.encode(toSend.writer, block))
			}
			a.count += visible
		}
		part.end = size
	}
	return a, size
}

// hiddenTopics returns the value for topicsPart.hidden, and the number of visible topics.
func hiddenTopics(block *topicBlock, subject acl.Subject) (hidden []byte, visible int) {
	for i, t := range block.topics {
		if subject.Allowed(acl.Topic, t.Name).Has(acl.Describe) {
			visible++
			continue
		}
		if hidden == nil {
			hidden = make([]byte, (len(block.topics)+7)/8)
		}
		hidden[i/8] |= 1 << (i % 8)
	}
	return hidden, visible
}

// size returns the number of bytes of the visible topics in an encoded block.
func (p *topicsPart) size(e *encodedBlock) int {
	size := len(e.bytes)
	if p.hidden == nil {
		return size
	}
	for i := range e.topicEnds {
		if p.hides(i) {
			size -= len(e.topic(i))
		}
	}
	return size
}

func (e *encodedBlock) topic(i int) []byte {
	if i == 0 {
		return e.bytes[:e.topicEnds[0]]
	}
	return e.bytes[e.topicEnds[i-1]:e.topicEnds[i]]
}

var errMetadataOutdated = errors.New("the client reads a Metadata response so slowly " +
	"that the broker has dropped its old state of the cluster")

func (a *allTopics) ReadAt(dst []byte, offset int64) (n int, err error) {
	toSend := a.toSend.Load()
	if toSend == nil {
		return 0, errMetadataOutdated
	}
	for n < len(dst) {
		// Find the part that has the next byte, and the byte's position within that part.
		at := int(offset) + n
		i := sort.Search(topicBlockCount, func(i int) bool { return a.parts[i].end > at })
		if i == topicBlockCount {
			return n, io.EOF
		}
		if i > 0 {
			at -= a.parts[i-1].end
		}
		n += a.readPart(dst[n:], toSend, i, at)
	}
	return n, nil
}

// readPart copies bytes of the i-th part to dst, until the part ends or dst is full. It leaves out the first skip bytes of
// the part.
func (a *allTopics) readPart(dst []byte, toSend *topicsToSend, i, skip int) int {
	w := &toSend.writer
	block := toSend.blocks[i]
	part := &a.parts[i]
	e := a.cache.encode(*w, block)
	// A client can ask which operations it is allowed on each topic. The cached bytes have the answer for a client that is allowed
	// everything. For any other client, that field must be replaced.
	replacesOperations := w.topicOperations && !a.subject.Unrestricted()
	if part.hidden == nil && !replacesOperations {
		return copy(dst, e.bytes[skip:])
	}
	out := skippingCopier{dst: dst, skip: skip}
	for j := 0; j < len(block.topics) && out.copied < len(dst); j++ {
		if part.hides(j) {
			continue
		}
		topic := e.topic(j)
		if !replacesOperations || out.skip >= len(topic) { // a topic that is skipped entirely needs no change
			out.add(topic)
			continue
		}
		// The operations are in the tail of a topic's bytes, which has a fixed size. Replace that tail.
		var buf [8]byte
		operations := a.subject.Allowed(acl.Topic, block.topics[j].Name).Supported(acl.Topic)
		tail := w.appendTopicTail(buf[:0], int32(operations))
		out.add(topic[:len(topic)-len(tail)])
		out.add(tail)
	}
	return out.copied
}

// skippingCopier drops the first skip bytes that it gets, and copies the following ones to dst, as far as they fit.
type skippingCopier struct {
	dst          []byte
	skip, copied int
}

func (c *skippingCopier) add(b []byte) {
	skipped := min(c.skip, len(b))
	c.skip -= skipped
	c.copied += copy(c.dst[c.copied:], b[skipped:])
}

// Release is called when the response has been sent or dropped.
func (a *allTopics) Release() { a.cache.unregister(a) }
