package server

import (
	"bytes"
)

// This file counts responses against their memory budget while they are written to the socket. It never blocks. Several lanes
// share one responseBudget, and each lane also counts its own part.

// responseCost is the memory and the open files that responses hold while they are sent.
type responseCost struct{ bytes, files int64 }

// beginSending counts responses that are about to be written. If it returns true, the caller must call endSending. A connection
// has only one such write at a time, so endSending can look up the cost by the connection.
func (l *lane) beginSending(c *conn, responses []*Response) bool {
	if l == nil { // an internal listener has no limits
		return false
	}
	b := l.budget
	cost := b.costOf(c, responses)
	if cost.bytes <= chunkSize && cost.files == 0 { // too small to count
		return false
	}
	b.senders.add(c, cost)
	l.count(cost.bytes, cost.files)
	return true
}

// endSending stops counting the responses that beginSending has counted for a connection.
func (l *lane) endSending(c *conn) {
	cost := l.budget.senders.remove(c)
	l.count(-cost.bytes, -cost.files)
	l.budget.wake()
}

func (l *lane) count(bytes, files int64) {
	l.sendingBytes.Add(bytes)
	l.budget.usedBytes.Add(bytes)
	if files != 0 {
		l.budget.openFiles.Add(files)
	}
}

// Besides its buffer, a response can have ranges: parts of files that are sent without a copy.
//
// rangeCost is a flat charge, in bytes, for a range whose real memory is not known here. Examples are a part of a download from
// tiered storage, records that are converted to an old format, and bytes that several responses share.
const rangeCost = 64 << 10

// costOf returns the cost of responses. The first file is not counted, because the limit on connections already bounds one
// file per connection.
func (b *responseBudget) costOf(c *conn, responses []*Response) (cost responseCost) {
	size := int64(0)
	for _, p := range responses {
		size += p.Size()
		cost.bytes += int64(cap(p.Buf))
		for i := range p.files {
			f := &p.files[i]
			_, isByteSlice := f.File.(*bytes.Reader)
			switch {
			case isByteSlice && b.isForRecords(): // records that were read for this response alone, so their size is their cost
				cost.bytes += int64(f.Len)
			case f.osFile() != nil: // a file on disk takes no memory
				cost.files++
			default:
				// It is unknown what this range holds, for example if it is a part of a download. So charge it for both a file and memory.
				cost.files++
				cost.bytes += rangeCost
			}
		}
	}
	// TLS keeps up to encryptSize bytes in memory a second time, encrypted. That is ignored for responses that fit the smallest
	// buffer, which has chunkSize bytes.
	if c.tls != nil && size > chunkSize {
		cost.bytes += min(size, encryptSize)
	}
	cost.files = max(cost.files-1, 0)
	return cost
}
