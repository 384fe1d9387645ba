package record

import (
	"encoding/binary"

	"github.com/klauspost/compress/zstd"
)

// sizeHint estimates the decompressed size of src from its framing. It returns 0 if it has no estimate, or if
// the estimate exceeds limit. With a good hint, the first buffer is large enough, and src is decompressed only
// once. A client can make the hint wrong, so it never decides whether src is accepted.
//
// Snappy needs no hint, because decompressSnappy knows the exact size before it begins.
func sizeHint(src []byte, codec Codec, limit int) int {
	var size uint64
	switch codec {
	case Gzip:
		size = gzipSizeHint(src)
	case LZ4:
		size = lz4SizeHint(src)
	case Zstd:
		size = zstdSizeHint(src)
	}
	if size > uint64(max(limit, 0)) {
		return 0
	}
	return int(size)
}

// gzipSizeHint returns the decompressed size that gzip stores in its last four bytes. It returns 0 if src is too short to expand
// to that size.
func gzipSizeHint(src []byte) uint64 {
	const maxRatio = 1032 // the best that DEFLATE can do: a match of two bits expands to 258 bytes
	if len(src) < gzipHeader+gzipTrailer {
		return 0
	}
	size := uint64(binary.LittleEndian.Uint32(src[len(src)-4:]))
	if size > maxRatio*uint64(len(src)) {
		return 0
	}
	return size
}

// lz4SizeHint estimates the size from the blocks of the first frame. Each block has four bytes with its stored size, the data, and
// optionally four bytes of checksum. A size of 0 ends the frame.
func lz4SizeHint(src []byte) uint64 {
	const (
		hasBlockChecksums = 1 << 4  // a bit in the frame's flags
		notCompressed     = 1 << 31 // a flag in the highest bit of a block's size
	)
	header := lz4Header(src) // the size of the frame's header, or 0 if it is cut off
	if header == 0 {
		return 0
	}
	framing := uint64(4) // the bytes of a block beside its data
	if src[lz4FlagsPosition]&hasBlockChecksums != 0 {
		framing += 4
	}
	var blocks blockSizes
	for rest := src[header:]; len(rest) >= 4; {
		size := uint64(binary.LittleEndian.Uint32(rest) &^ notCompressed)
		if size == 0 || framing+size > uint64(len(rest)) {
			break
		}
		blocks.add(size)
		rest = rest[framing+size:]
	}
	// Three bits in the byte after the flags give the size of a full block: 4 means 64 KiB, and each further step four times as much.
	sizeCode := (src[lz4FlagsPosition+1] >> 4) & 7
	return blocks.estimate(256 << (2 * sizeCode)) // 256 << 8 is 64 KiB
}

// zstdSizeHint estimates the size from the blocks of the first frame.
func zstdSizeHint(src []byte) uint64 {
	const (
		blockHeader = 3 // bytes
		runBlock    = 1 // the type of a block that stores one byte to be repeated
	)
	var header zstd.Header
	rest, err := header.DecodeAndStrip(src)
	if err != nil || header.HasFCS { // a frame that declares its content size needs no hint, because decompressZstd reads that
		return 0
	}
	var blocks blockSizes
	last := false
	for !last && len(rest) >= blockHeader {
		// From the lowest bit: one bit for the last block, two bits of type, and the size.
		fields := uint64(rest[0]) | uint64(rest[1])<<8 | uint64(rest[2])<<16
		size := fields >> 3
		if (fields>>1)&3 == runBlock { // its size field is the number of repetitions, and only one byte is stored
			size = 1
		}
		if blockHeader+size > uint64(len(rest)) {
			break
		}
		if size > 0 { // a frame may end with an empty block
			blocks.add(size)
		}
		rest = rest[blockHeader+size:]
		last = fields&1 != 0
	}
	return blocks.estimate(min(header.WindowSize, zstdMaxBlock))
}

// blockSizes collects the compressed sizes of a frame's blocks.
type blockSizes struct{ count, sum, last uint64 }

func (b *blockSizes) add(size uint64) {
	b.count++
	b.sum += size
	b.last = size
}

// estimate returns the estimated decompressed size of the frame. fullBlock is the decompressed size
// of a full block. estimate assumes that all blocks but the last are full, and that the last has the same
// compression ratio. If that ratio would be maxRatio or better, it returns 0: such small blocks were probably
// flushed by the producer before they were full.
func (b *blockSizes) estimate(fullBlock uint64) uint64 {
	const maxRatio = 32
	if b.count < 2 { // without a full block, the compression ratio is unknown
		return 0
	}
	mean := (b.sum - b.last) / (b.count - 1) // the mean compressed size of the full blocks
	if mean*maxRatio <= fullBlock {
		return 0
	}
	return (b.count-1)*fullBlock + min(fullBlock, b.last*fullBlock/mean)
}
