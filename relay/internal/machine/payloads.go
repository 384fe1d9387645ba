package machine

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file reads records from the log, through a cache of decompressed batches.
//
// A record that was read, a message, stays valid until the end of the current call of Machine.Step.

// Before a Step holds large or decompressed records, it must reserve their memory with Config.Reserve, which may wait.
const (
	// UnreservedBytes is the size up to which uncompressed records need no reservation.
	UnreservedBytes = 2 << 20
	// LargePayload is the size that is reserved at first for decompressing a batch.
	LargePayload = 8 << 20
)

// payloads reads records by their offsets. It keeps the latest batches, because most records are
// passed on soon after they were read.
type payloads struct {
	log     Log
	reserve func(bytes int) error // Config.Reserve
	cache   batchCache
	last    *indexedBatch // the batch of the last record that was read, or nil

	missedBytes int   // the bytes that cache misses have read; they count towards the limit on a Step's work
	lastMissEnd int64 // the offset after the batches of the last miss
	readAhead   int   // bytes
}

// read reads the record at a location into m. It fails if the record's batch is damaged.
func (p *payloads) read(location int64, m *message) error {
	err := p.readEvenIfDamaged(location, m)
	if err == nil && m.broken {
		return errDamaged(location)
	}
	return err
}

// readOriginal reads the original of a queued record into m. It tolerates a damaged batch for the kind Invalid, because the damage
// can be the very reason why the relay has rejected the record.
func (p *payloads) readOriginal(rec state.Queued, m *message) error {
	if rec.Kind() == state.Invalid {
		return p.readEvenIfDamaged(rec.Location, m)
	}
	return p.read(rec.Location, m)
}

// readEvenIfDamaged is like read, but accepts a damaged batch.
func (p *payloads) readEvenIfDamaged(location int64, m *message) error {
	if p.last == nil || location < p.last.base || location >= p.last.end {
		p.last = p.cache.find(location)
		if p.last == nil {
			var err error
			if p.last, err = p.loadIntoCache(location); err != nil {
				return err
			}
		}
	}
	err := p.last.readMessage(location, m)
	// The caller may build a batch from the record. That needs a reservation if it is compressed or large.
	if err == nil && (m.codec != record.None || len(m.encoded) > UnreservedBytes) {
		err = p.reserve(len(m.encoded))
	}
	return err
}

// Cache misses that follow the order of the log read ahead by an amount between these limits.
const minReadAhead, maxReadAhead = 4 << 10, 64 << 10

// loadIntoCache handles a cache miss: it reads the batch that contains an offset from the log, and returns it. It may read ahead, and
// cache the following batches too.
func (p *payloads) loadIntoCache(offset int64) (*indexedBatch, error) {
	offsets, err := p.log.Offsets()
	if err != nil {
		return nil, err
	}
	p.adjustReadAhead(offset)
	var wanted *indexedBatch // the first batch of the read
	err = p.readBatches(offset, offsets.End, p.readAhead, func(wholeRead []byte, b record.Batch) error {
		p.lastMissEnd = record.EntryEnd(b)
		if wanted != nil {
			return p.addReadAhead(b)
		}
		if err := checkNotSkipped(b); err != nil {
			return err
		}
		var addErr error
		wanted, addErr = p.addMissed(b, len(wholeRead))
		return addErr
	})
	if err == nil && (offset < wanted.base || offset >= wanted.end) {
		err = fmt.Errorf("the log has no record at offset %d", offset)
	}
	return wanted, err
}

// adjustReadAhead is called for a miss at offset. It reads further ahead while the misses follow the order of the log, as they do for
// records with equal delays. It reads ahead less otherwise, because with random delays the following batches are of no use.
func (p *payloads) adjustReadAhead(offset int64) {
	if offset == p.lastMissEnd {
		p.readAhead = min(max(2*p.readAhead, minReadAhead), maxReadAhead)
	} else {
		p.readAhead /= 4
	}
}

// addMissed caches the batch that a miss has asked for, and counts the work of the miss. readBytes includes what was read ahead.
func (p *payloads) addMissed(b record.Batch, readBytes int) (*indexedBatch, error) {
	p.missedBytes += readBytes
	indexed, err := p.add(b)
	if err != nil {
		return nil, err
	}
	if decompressedBytes := len(indexed.payload); decompressedBytes > UnreservedBytes {
		p.missedBytes += decompressedBytes
	}
	return indexed, nil
}

// addReadAhead caches a batch that was read ahead, if it is useful and not cached yet.
func (p *payloads) addReadAhead(b record.Batch) error {
	if !isWorthCaching(b) || p.cache.find(b.BaseOffset()) != nil {
		return nil
	}
	_, err := p.add(b)
	return err
}

// isWorthCaching reports whether a batch that was read ahead has producers' records that need no decompression. A control batch has
// such records only if the relay has moved them there, for example so that their old segment can be deleted.
func isWorthCaching(b record.Batch) bool {
	if b.Magic() != 2 || b.Codec() != record.None || b.Count() == 0 {
		return false
	}
	return !b.IsControl() || hasMoves(b)
}

// readBatches reads batches from the log, and calls use for each. buf has all batches of the read, and b is one of them.
// use may add the batch to the cache.
func (p *payloads) readBatches(from, end int64, maxBytes int, use func(buf []byte, b record.Batch) error) error {
	buf, err := p.log.Read(newBuffer, from, end, maxBytes)
	if err != nil {
		return err
	}
	err = eachBatch(buf, from, func(b record.Batch) error { return use(buf, b) })
	p.cache.addBuffer(buf)
	return err
}

// add decompresses and indexes a batch that readBatches has read, and adds it to the cache.
func (p *payloads) add(b record.Batch) (*indexedBatch, error) {
	p.cache.rotateIfFull()
	indexed, err := open(b, p.reserveToOpen)
	if err != nil {
		return nil, err
	}
	p.cache.add(indexed)
	return indexed, nil
}

// reserveToOpen reserves the memory for decompressing a batch.
func (p *payloads) reserveToOpen(bytes int) error {
	if bytes > LargePayload {
		p.cache.makeRoomForLargeBatch()
	}
	return p.reserve(bytes)
}

// endStep lets the cache drop old batches, and reuse their memory. The messages that were read are invalid afterwards.
func (p *payloads) endStep(nowMS int64, e *Effects) {
	p.last = nil
	p.cache.expire(nowMS, e)
}
