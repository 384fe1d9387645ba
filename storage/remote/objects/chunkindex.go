package objects

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// The file of a segment is divided into chunks of equal size. Compression and encryption apply to each chunk separately, so that
// a reader can begin at any chunk. The chunk index says where each chunk is in the object, and is stored in the segment's
// manifest.

const (
	maxChunkBytes = 128 << 20 // the largest compressed or encrypted chunk, which must fit into memory
	maxChunks     = 1 << 20   // the largest number of chunks in a compressed segment
)

// The types of chunk indexes.
const (
	fixedChunks    = "fixed"    // without compression: all stored chunks but the last have the same size
	variableChunks = "variable" // with compression: the index lists the sizes
)

// chunkIndexJSON is a chunk index in a manifest. StoredBytes and LastBytes are set for fixedChunks, and Sizes for variableChunks.
type chunkIndexJSON struct {
	Type        string `json:"type"`
	ChunkBytes  int64  `json:"originalChunkSize"`
	FileBytes   int64  `json:"originalFileSize"`
	StoredBytes *int64 `json:"transformedChunkSize,omitempty"`
	LastBytes   *int64 `json:"finalTransformedChunkSize,omitempty"`
	Sizes       []byte `json:"transformedChunks,omitempty"` // the result of encodeSizes, compressed with zstd
}

// chunkIndex says where the chunks of a segment's file are in its log object.
type chunkIndex struct {
	fileBytes, chunkBytes int64
	overhead              int64    // what encryption adds to each chunk
	compressed            bool     // the chunks have different sizes in the object
	ends                  []uint32 // the position in the object at which each compressed chunk ends
}

// plain reports whether the object is the file itself, neither compressed nor encrypted.
func (c *chunkIndex) plain() bool { return !c.compressed && c.overhead == 0 }

func (c *chunkIndex) count() int64 { return (c.fileBytes + c.chunkBytes - 1) / c.chunkBytes }

// originalSize returns the size of a chunk in the file.
func (c *chunkIndex) originalSize(i int64) int64 {
	return min(c.chunkBytes, c.fileBytes-i*c.chunkBytes)
}

// position returns where a chunk begins in the object. For count() it returns the size of the object.
func (c *chunkIndex) position(i int64) int64 {
	switch {
	case i <= 0:
		return 0
	case c.compressed:
		return int64(c.ends[i-1])
	}
	return min(i*c.chunkBytes, c.fileBytes) + i*c.overhead
}

// storedSize returns the size of a chunk in the object.
func (c *chunkIndex) storedSize(i int64) int64 { return c.position(i+1) - c.position(i) }

// add appends a compressed chunk.
func (c *chunkIndex) add(size int64) {
	start := c.position(int64(len(c.ends)))
	c.ends = append(c.ends, uint32(start+size))
}

func (c *chunkIndex) encode(z *zstdPool) chunkIndexJSON {
	j := chunkIndexJSON{ChunkBytes: c.chunkBytes, FileBytes: c.fileBytes}
	if c.compressed {
		j.Type = variableChunks
		j.Sizes = z.compress(nil, c.encodeSizes())
	} else {
		j.Type = fixedChunks
		j.StoredBytes = new(c.chunkBytes + c.overhead)
		j.LastBytes = new(c.storedSize(c.count() - 1))
	}
	return j
}

// encodeSizes encodes the stored sizes of the chunks. If there is only one chunk, only the first and the last of these
// fields are written:
//
//	i32  the number of chunks
//	i32  base: the smallest size, not counting the last chunk
//	i8   width: how many bytes the largest difference from base needs
//	...  for each chunk but the last: its size minus base, in width bytes
//	i32  the size of the last chunk
//
// For example, the sizes 1000, 1003, 1001 and 70 become 4, 1000, 1, then the bytes 0, 3 and 1, and then 70.
func (c *chunkIndex) encodeSizes() []byte {
	b := wire.AppendInt32(nil, int32(c.count()))
	var sizes []int64
	for i := range c.count() - 1 {
		sizes = append(sizes, c.storedSize(i))
	}
	if len(sizes) > 0 {
		base := slices.Min(sizes)
		spread := uint64(slices.Max(sizes) - base)
		width := max(1, (bits.Len64(spread)+7)/8)
		b = wire.AppendInt32(b, int32(base))
		b = append(b, byte(width))
		for _, size := range sizes {
			bigEndian := wire.AppendInt32(nil, int32(size-base))
			b = append(b, bigEndian[4-width:]...)
		}
	}
	return wire.AppendInt32(b, int32(c.storedSize(c.count()-1)))
}

// decode fills the index from j, and checks it. The caller must have set c.overhead and c.compressed. In the texts of the errors,
// "it" is the manifest.
func (c *chunkIndex) decode(j chunkIndexJSON, z *zstdPool) error {
	c.fileBytes = j.FileBytes
	c.chunkBytes = j.ChunkBytes
	switch {
	case c.fileBytes < 0 || c.chunkBytes <= 0 || max(c.fileBytes, c.chunkBytes) > math.MaxInt32:
		return fmt.Errorf("it states a file of %d bytes in chunks of %d", c.fileBytes, c.chunkBytes)
	case !c.plain() && c.originalSize(0) > maxChunkBytes:
		return fmt.Errorf("its chunks have %d bytes, but at most %d are supported", c.chunkBytes, maxChunkBytes)
	case c.compressed && c.count() > maxChunks:
		return fmt.Errorf("it has %d chunks, but at most %d are supported", c.count(), maxChunks)
	}
	if c.compressed {
		return c.decodeVariable(j, z)
	}
	return c.checkFixed(j)
}

var errChunkIndexMismatch = errors.New("its chunk index does not match its size, compression and encryption")

// checkFixed checks the index of an uncompressed segment. Its sizes follow from what is known already.
func (c *chunkIndex) checkFixed(j chunkIndexJSON) error {
	if j.Type != fixedChunks || j.StoredBytes == nil || j.LastBytes == nil {
		return errChunkIndexMismatch
	}
	if *j.StoredBytes != c.chunkBytes+c.overhead || *j.LastBytes != c.storedSize(c.count()-1) {
		return errChunkIndexMismatch
	}
	return nil
}

// decodeVariable reads the sizes of compressed chunks.
func (c *chunkIndex) decodeVariable(j chunkIndexJSON, z *zstdPool) error {
	if j.Type != variableChunks {
		return errChunkIndexMismatch
	}
	const headerBytes, maxWidth = 4 + 4 + 1, 4 // see encodeSizes
	sizes, err := z.decompress(make([]byte, headerBytes+maxWidth*c.count()), j.Sizes)
	if err != nil {
		return fmt.Errorf("the list of chunk sizes: %w", err)
	}
	if valid := c.decodeSizes(sizes); !valid {
		return errChunkIndexMismatch
	}
	return nil
}

// decodeSizes reads the result of encodeSizes into c.ends, and reports whether it is valid.
func (c *chunkIndex) decodeSizes(b []byte) bool {
	const flexible = false // the encoding of Kafka's newer requests is not used here
	r := wire.NewReader(b, flexible)
	count := int64(r.Int32())
	base := int64(0)
	width := 1
	if count > 1 {
		base = int64(r.Int32())
		width = int(r.Int8())
	}
	tooShort := count > int64(r.Len()) // each size takes at least one byte
	if count != c.count() || width < 1 || width > 4 || tooShort {
		return false
	}
	c.ends = make([]uint32, 0, count)
	for i := range count {
		if i == count-1 { // the last size is stored in full
			base = 0
			width = 4
		}
		var size int64
		for _, digit := range r.Take(width) { // a big-endian number
			size = size<<8 | int64(digit)
		}
		size += base
		possible := size > c.overhead && size <= maxStoredBytes(c.originalSize(i)) // for a chunk of this original size
		if !possible {
			return false
		}
		c.add(size)
	}
	return !r.Failed() && r.Len() == 0
}
