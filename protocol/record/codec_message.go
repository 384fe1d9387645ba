package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
)

// This file compresses and decompresses messages of formats 0 and 1.

// lz4Format0 is LZ4 in messages of format 0, where the header checksum of the frame is wrong. LZ4 computes it over the header
// without the frame's magic number, but Kafka included the magic number. That bug became part of the format (KAFKA-3160).
// The value 8 is used only inside this package, and no batch has it.
const lz4Format0 Codec = 8

// payloadCodec returns the codec for decompressing the value of a wrapper.
func (m Message) payloadCodec() Codec {
	if m.Magic() == 0 && m.Codec() == LZ4 {
		return lz4Format0
	}
	return m.Codec()
}

// compressMessages compresses messages of one format at the codec's default level, and appends the
// result to dst.
func compressMessages(dst, set []byte, codec Codec, magic int8) ([]byte, error) {
	start := len(dst)
	dst, err := Compress(dst, set, codec, DefaultLevel)
	if err == nil && codec == LZ4 && magic == 0 {
		// Replace the correct checksum, the header's last byte, with Kafka's wrong one.
		frame := dst[start:]
		n := lz4Header(frame)
		frame[n-1] = lz4HeaderChecksum(frame[:n-1])
	}
	return dst, err
}

// The header of an LZ4 frame has the magic number, a byte of flags, a byte for the block size, optionally the size of the content,
// and a byte of checksum.
const (
	lz4MagicSize     = 4
	lz4MinHeader     = 7      // bytes without the content size
	lz4ContentSize   = 8      // bytes of the content size
	lz4HasContent    = 1 << 3 // the flag which says that the header has the content size
	lz4MaxHeader     = lz4MinHeader + lz4ContentSize
	lz4FlagsPosition = lz4MagicSize
)

var errLZ4Header = errors.New("the header of the LZ4 frame is cut off")

// lz4Header returns the size of a frame's header, or 0 if the header is cut off.
func lz4Header(frame []byte) int {
	n := lz4MinHeader
	if len(frame) > lz4FlagsPosition && frame[lz4FlagsPosition]&lz4HasContent != 0 {
		n = lz4MaxHeader
	}
	if len(frame) < n {
		return 0
	}
	return n
}

// decompressLZ4Format0 replaces the header checksum with the right one before it decompresses the
// frame. It does not check the old one.
func decompressLZ4Format0(dst, src []byte, limit int) ([]byte, error) {
	n := lz4Header(src)
	if n == 0 {
		return nil, errLZ4Header
	}
	var header [lz4MaxHeader]byte
	copy(header[:n], src)
	header[n-1] = lz4HeaderChecksum(header[lz4MagicSize : n-1])
	r := lz4Readers.Get().(*lz4Reader)
	defer func() {
		r.lz4.Reset(&r.src) // replaces the MultiReader below, so that the pool does not keep src alive
		putLZ4Reader(r)
	}()
	// The decompressor reads the corrected header, and then the rest of src. readBounded calls restart before each pass.
	restart := func() (io.Reader, error) {
		r.lz4.Reset(io.MultiReader(bytes.NewReader(header[:n]), bytes.NewReader(src[n:])))
		return r.lz4, nil
	}
	return readBounded(dst, restart, len(src), limit)
}

// lz4HeaderChecksum returns LZ4's header checksum, which is the second byte of the hash XXH32 with seed 0. The constants and steps
// are those of the xxHash specification for inputs of fewer than 16 bytes, so b must be that short.
func lz4HeaderChecksum(b []byte) byte {
	const prime1, prime2, prime3, prime4, prime5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := prime5 + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h += binary.LittleEndian.Uint32(b) * prime3
		h = bits.RotateLeft32(h, 17) * prime4
	}
	for _, c := range b {
		h += uint32(c) * prime5
		h = bits.RotateLeft32(h, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	h ^= h >> 16
	return byte(h >> 8)
}
