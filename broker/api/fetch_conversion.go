package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// conversion is an io.ReaderAt that turns stored record batches into messages of format 0 or 1, for clients before Fetch version 4.
// The server reads it like a file while it sends the response. A response thus needs the memory of only one batch (KIP-283).
//
// The size of the result must be fixed before all batches are converted. If the messages turn out larger, they are cut off. If they
// are smaller, the rest is filling: the beginning of an incomplete message, which clients ignore.
type conversion struct {
	magic       int8          // the format to convert to
	fetchOffset int64         // records before this offset are left out
	slots       *budget.Slots // a semaphore; a batch holds a slot while it is converted, because decompressing it may need much memory

	// The input. The positions are bytes in stored.File.
	stored           server.Range
	nextPos, endPos  int64 // the batches between them are not converted yet
	offsetAfterBatch int64 // the log offset after the last batch that was read

	size      int64  // the size of the converted result in bytes
	bytesRead int64  // how much of it the server has read
	unread    []byte // converted bytes that the server has not read yet

	countRecords func(n int) // gets the number of records in each converted batch; may be nil
	countedPos   int64       // the batches before this position have been passed to countRecords
}

func (c *conversion) asRange() server.Range { return server.Range{File: c, Len: int(c.size), Owner: c} }

// noResumeOffset is the resumeOffset of convertRange if there is no need to read further records.
const noResumeOffset = -1

// convertRange returns a range with the stored records from fetchOffset on, converted. stored is released at once, or together with
// the returned range. The error wraps kerr.UnsupportedCompressionType if the first records cannot be converted.
//
// Without an error, there are three outcomes:
//   - A batch has records for the client. The range begins with them.
//   - No batch has any, for example because all are transaction markers. resumeOffset is the offset after them, where the caller
//     should read on. The range has only filling, and is what the caller sends if the log has nothing more.
//   - stored has no complete batch. The range is empty.
func convertRange(
	slots *budget.Slots, stored server.Range, magic int8, fetchOffset int64, countRecords func(n int),
) (converted server.Range, resumeOffset int64, err error) {
	startPos := stored.Offset
	c := &conversion{
		slots:        slots,
		stored:       stored,
		nextPos:      startPos,
		endPos:       startPos + int64(stored.Len),
		magic:        magic,
		fetchOffset:  fetchOffset,
		countRecords: countRecords,
		countedPos:   startPos,
	}
	firstSize, err := c.convertFirstUsable()
	if err != nil {
		c.Release()
		return server.Range{}, noResumeOffset, err
	}
	if firstSize > 0 {
		// The first batch must fit completely. A client that gets only a part of a message makes no progress, and concludes that it
		// must request more bytes.
		c.size = max(int64(stored.Len), firstSize)
		return c.asRange(), noResumeOffset, nil
	}
	if hasSkippedBatches := c.nextPos > startPos; hasSkippedBatches {
		c.size = messageHeaderBytes
		return c.asRange(), c.offsetAfterBatch, nil
	}
	c.Release() // stored has no complete batch
	return server.Range{}, noResumeOffset, nil
}

// maxConvertedBytes bounds the converted bytes that a partition keeps while other partitions are sent.
const maxConvertedBytes = 16 << 10

// convertFirstUsable converts batches until one has records for the client. It returns the converted size of that batch, or 0 if
// there is none.
func (c *conversion) convertFirstUsable() (int64, error) {
	for {
		batchPos := c.nextPos
		found, err := c.convertBatch(math.MaxInt)
		if err != nil || !found {
			return 0, err
		}
		size := len(c.unread)
		if size > maxConvertedBytes { // too large to keep: drop the result and go back, to convert the batch again when it is sent
			c.unread = nil
			c.nextPos = batchPos
			return int64(size), nil
		}
		if size > 0 {
			c.unread = slices.Clip(c.unread)
			return int64(size), nil
		}
	}
}

// convertBatch converts the next batch into c.unread. found is false if no complete batch is left. roomBytes is how much the
// response still has room for.
func (c *conversion) convertBatch(roomBytes int) (found bool, err error) {
	b, err := c.readBatch()
	if b == nil || err != nil {
		return false, err
	}
	c.slots.Take()
	defer c.slots.Release()
	c.unread, err = record.DownConvert(c.unread[:0], b, c.magic, c.fetchOffset, roomBytes, record.MaxDecompressed(int32(len(b))))
	if err != nil {
		return false, fmt.Errorf("convert a batch at offset %d to format %d: %w", b.BaseOffset(), c.magic, err)
	}
	// Count each batch once: convertFirstUsable may have converted this one before. Messages in an old format are not counted.
	if c.countRecords != nil && b.Magic() >= 2 && c.nextPos > c.countedPos {
		c.countedPos = c.nextPos
		c.countRecords(int(b.Count()))
	}
	return true, nil
}

// entryHeader is how many bytes must be read to know the size and the format of a batch or an old message. It ends with the magic.
const entryHeader = 17

// readBatch reads the next stored batch. It returns nil if no complete one is left.
func (c *conversion) readBatch() (record.Batch, error) {
	bytesLeft := c.endPos - c.nextPos
	if bytesLeft < entryHeader {
		return nil, nil
	}
	var header [entryHeader]byte
	if err := c.readStored(header[:]); err != nil {
		return nil, err
	}
	if err := checkEntryHeader(header[:]); err != nil {
		return nil, err
	}
	size := int64(record.Batch(header[:]).Size())
	if size > bytesLeft {
		return nil, nil
	}
	raw := make([]byte, size)
	if err := c.readStored(raw); err != nil {
		return nil, err
	}
	b, _, err := record.NextEntry(raw)
	c.nextPos += size
	if err != nil {
		return b, err
	}
	c.offsetAfterBatch = record.EntryEnd(b)
	return b, nil
}

// checkEntryHeader validates the first entryHeader bytes of a batch or an old message.
func checkEntryHeader(header []byte) error {
	_, _, err := record.NextEntry(header)
	if errors.Is(err, record.ErrTruncated) { // NextEntry has accepted the header, and only misses the rest of the entry
		return nil
	}
	return err
}

func (c *conversion) readStored(p []byte) error {
	n, err := c.stored.File.ReadAt(p, c.nextPos)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // the log was truncated meanwhile
	}
	return fmt.Errorf("%w: %d bytes at %d: %w", errReadStored, len(p), c.nextPos, err)
}

var errReadStored = errors.New("stored records cannot be read")

// ReadAt implements io.ReaderAt for sequential reads only, which is how the server reads.
func (c *conversion) ReadAt(p []byte, off int64) (n int, err error) {
	if off != c.bytesRead {
		return 0, fmt.Errorf("converted records are read at %d instead of %d", off, c.bytesRead)
	}
	for n < len(p) && c.bytesRead < c.size {
		if len(c.unread) == 0 {
			if err := c.refill(); err != nil {
				return n, err
			}
		}
		taken := copy(p[n:], c.unread)
		c.unread = c.unread[taken:]
		n += taken
		c.bytesRead += int64(taken)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// refill converts the next batch into c.unread. If none is left or it cannot be converted, refill provides filling instead.
// After a failed conversion, the client's next fetch begins at that batch, and gets the error from convertRange.
func (c *conversion) refill() error {
	for len(c.unread) == 0 {
		found, err := c.convertBatch(int(c.size - c.bytesRead))
		if errors.Is(err, errReadStored) { // a failed read, unlike a failed conversion, fails the response
			return err
		}
		if err != nil {
			c.nextPos = c.endPos // convert nothing after the batch that has failed
		}
		if !found { // also after an error
			c.unread = filling(c.unread[:0], c.size-c.bytesRead)
		}
	}
	c.unread = c.unread[:min(int64(len(c.unread)), c.size-c.bytesRead)]
	return nil
}

const (
	messageHeaderBytes = 12 // a message's offset and its size
	maxFilling         = 128 << 10
)

// filling returns bytes for the rest of a range, in the memory of dst. They begin a message that is larger than restBytes, so the
// client takes it for incomplete and ignores it. The result has a whole message header even if restBytes is less, and refill cuts it.
//
// Like Kafka, filling makes at most maxFilling bytes at once. A further call writes another header, but that lies inside the
// message that the client ignores.
func filling(dst []byte, restBytes int64) []byte {
	declaredSize := max(restBytes+1, record.HeaderSize) // the same size as Kafka declares
	length := int(max(messageHeaderBytes, min(restBytes, maxFilling)))
	dst = slices.Grow(dst, length)[:length]
	clear(dst)
	binary.BigEndian.PutUint64(dst, math.MaxUint64) // the message's offset: −1
	binary.BigEndian.PutUint32(dst[8:], uint32(declaredSize))
	return dst
}

// Release releases the stored batches.
func (c *conversion) Release() {
	if c.stored.Owner != nil {
		c.stored.Owner.Release()
		c.stored.Owner = nil
	}
	c.unread = nil
}
