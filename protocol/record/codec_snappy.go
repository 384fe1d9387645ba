package record

import (
	"bytes"
	"errors"
	"slices"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
)

// Java's snappy library writes a header of 16 bytes (magic, version, lowest compatible version) and
// then blocks. Each block follows its size, a big-endian i32. Most other clients do the same. A
// block without this framing is accepted, too.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeader = 16

var errSnappyFrame = errors.New("snappy blocks are cut off")

// snappyDecoder decodes one block.
type snappyDecoder func(dst, block []byte) ([]byte, error)

// lenientSnappy is a Codec value that makes the decoder accept S2 too, a format that extends Snappy. It is only for reading batches
// that are already in a log, which another broker may have validated. It must not be used to validate a new batch, because clients may
// refuse S2. Like lz4Format0, the value is internal, and too large to occur in a batch.
const lenientSnappy Codec = lz4Format0 + 1

// compressSnappy appends src in Java's framing. xerial.Encode writes the header only into an empty slice.
func compressSnappy(dst, src []byte) []byte {
	if len(dst) == 0 {
		return xerial.Encode(dst, src)
	}
	return append(dst, xerial.Encode(nil, src)...)
}

// decompressSnappy appends the decompressed src to dst. It returns ErrTooLarge if the result would exceed limit bytes.
func decompressSnappy(dst, src []byte, limit int, decode snappyDecoder) ([]byte, error) {
	if !bytes.HasPrefix(src, xerialMagic) {
		return appendSnappyBlock(dst, src, limit, decode)
	}
	if len(src) < xerialHeader {
		return nil, errSnappyFrame
	}
	src = src[xerialHeader:]
	// Add up the decompressed sizes first, so that dst grows only once.
	whole := 0
	for rest := src; len(rest) > 0; {
		block, after, err := nextSnappyBlock(rest)
		if err != nil {
			return nil, err
		}
		n, err := snappyLen(block)
		if err != nil {
			return nil, err
		}
		whole += n
		if whole > limit {
			return nil, ErrTooLarge
		}
		rest = after
	}
	dst = slices.Grow(dst, whole)
	for len(src) > 0 {
		block, rest, err := nextSnappyBlock(src)
		if err != nil {
			return nil, err
		}
		if dst, err = appendSnappyBlock(dst, block, limit, decode); err != nil {
			return nil, err
		}
		src = rest
	}
	return dst, nil
}

// nextSnappyBlock splits off the first block, which follows its size.
func nextSnappyBlock(src []byte) (block, rest []byte, err error) {
	block, rest, ok := sized(src)
	if !ok || block == nil {
		return nil, nil, errSnappyFrame
	}
	return block, rest, nil
}

// snappyLen returns the decompressed size that a block claims. It returns an error if the block is
// too short for that size, so that a few bytes cannot make the broker allocate much memory. No element
// of the format gives more than 64 bytes for each byte that it takes.
func snappyLen(block []byte) (int, error) {
	n, err := snappy.DecodedLen(block)
	if err == nil && n > 64*len(block) {
		err = snappy.ErrCorrupt
	}
	return n, err
}

func appendSnappyBlock(dst, block []byte, limit int, decode snappyDecoder) ([]byte, error) {
	n, err := snappyLen(block)
	if err != nil {
		return nil, err
	}
	if n > limit-len(dst) {
		return nil, ErrTooLarge
	}
	dst = slices.Grow(dst, n)
	free := dst[len(dst) : len(dst)+n : len(dst)+n] // the n bytes of capacity after the content of dst; decode fills them in place
	out, err := decode(free, block)
	if err != nil {
		return nil, err
	}
	return dst[:len(dst)+len(out)], nil
}
