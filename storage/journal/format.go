package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// FileName is the journal's name in its log directory. Kafka ignores unknown plain files.
const FileName = "gracchus-journal"

const (
	// blockSize is the largest sector of common disks.
	blockSize = 4096
	// ringStart is the position of the first group, after the two copies of the file's header.
	ringStart = 2 * blockSize
	// maxGroupBytes bounds the memory of a group.
	maxGroupBytes = 4 << 20

	fileMagic       = "gracchus journal 1\n"
	fileHeaderSize  = len(fileMagic) + 8 + 4 // then the salt and a checksum
	groupHeaderSize = 4 + 8 + 8 + 8 + 4      // a checksum of the rest of the group, and the fields of groupHeader
	entryHeaderSize = 8 + 8 + 8 + 4          // the fields of Span, and the size of the batches
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	order      = binary.BigEndian
)

// LogID names a log in the journal. A log gets a new one when its earlier entries must not be replayed. It is never 0.
type LogID uint64

// Span says what an entry appends to which log.
type Span struct {
	Log      LogID
	From, To int64 // the log's end offset before and after the append
}

// groupHeader precedes the entries of a group.
type groupHeader struct {
	// salt is a random number of the file. Clients do not know it, so no record in the rest of an old group can pass for a header.
	salt   uint64
	number uint64
	oldest uint64 // the number of the oldest group that is still needed
	size   int    // of the group with its header, without the padding
}

func formatFileHeader(salt uint64) []byte {
	header := order.AppendUint64([]byte(fileMagic), salt)
	header = order.AppendUint32(header, crc32.Checksum(header, castagnoli))
	both := make([]byte, ringStart)
	copy(both, header)
	copy(both[blockSize:], header)
	return both
}

// parseFileHeader reads one copy of the header.
func parseFileHeader(block []byte) (salt uint64, ok bool) {
	salt = order.Uint64(block[len(fileMagic):])
	return salt, bytes.Equal(block[:fileHeaderSize], formatFileHeader(salt)[:fileHeaderSize])
}

// seal writes the header into the first bytes of a group, and returns the group padded to whole blocks.
func (h groupHeader) seal(group []byte) []byte {
	order.PutUint64(group[4:], h.salt)
	order.PutUint64(group[12:], h.number)
	order.PutUint64(group[20:], h.oldest)
	order.PutUint32(group[28:], uint32(h.size))
	order.PutUint32(group, crc32.Checksum(group[4:], castagnoli))
	return append(group, zeros[:wholeBlocks(int64(h.size))-int64(h.size)]...)
}

func parseGroupHeader(block []byte) groupHeader {
	return groupHeader{
		salt:   order.Uint64(block[4:]),
		number: order.Uint64(block[12:]),
		oldest: order.Uint64(block[20:]),
		size:   int(order.Uint32(block[28:])),
	}
}

func hasRightChecksum(group []byte) bool {
	return order.Uint32(group) == crc32.Checksum(group[4:], castagnoli)
}

func appendEntry(group []byte, s Span, batches []byte) []byte {
	group = order.AppendUint64(group, uint64(s.Log))
	group = order.AppendUint64(group, uint64(s.From))
	group = order.AppendUint64(group, uint64(s.To))
	group = order.AppendUint32(group, uint32(len(batches)))
	return append(group, batches...)
}

// parseEntry reads the header of the first entry. ok is false if entries is too short for that entry.
func parseEntry(entries []byte) (s Span, size int, ok bool) {
	if len(entries) < entryHeaderSize {
		return Span{}, 0, false
	}
	s = Span{Log: LogID(order.Uint64(entries)), From: int64(order.Uint64(entries[8:])), To: int64(order.Uint64(entries[16:]))}
	size = int(order.Uint32(entries[24:]))
	return s, size, size <= len(entries)-entryHeaderSize
}

func wholeBlocks(bytes int64) int64 { return (bytes + blockSize - 1) / blockSize * blockSize }
