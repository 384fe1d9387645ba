package record

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	defaultZstdLevel = 3
	zstdMaxBlock     = 128 << 10 // the most bytes that one block of a frame decompresses to
)

var (
	zstdDecoders sync.Pool
	zstdEncoders [zstd.SpeedBestCompression + 1]sync.Pool // by the library's level
)

func compressZstd(dst, src []byte, level int) ([]byte, error) {
	if level == DefaultLevel {
		level = defaultZstdLevel
	}
	// The library has a level above this one, whose encoders take about 100 MB each. No budget has room for them.
	speed := min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	enc, _ := zstdEncoders[speed].Get().(*zstd.Encoder)
	if enc == nil {
		var err error
		enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true))
		if err != nil {
			return dst, err
		}
	}
	defer zstdEncoders[speed].Put(enc)
	return enc.EncodeAll(src, dst), nil
}

// decompressZstd decodes src into a buffer of fixed size, and starts again with a larger buffer if that was too small. It
// returns ErrTooLarge if the output exceeds limit. It avoids the library's stream reader, which would allocate as much
// history (zstd's "window") as the untrusted header of the frame asks for.
func decompressZstd(dst, src []byte, limit int) ([]byte, error) {
	dec, _ := zstdDecoders.Get().(*zstd.Decoder)
	if dec == nil {
		var err error
		dec, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return nil, err
		}
	}
	defer zstdDecoders.Put(dec)
	size := firstGuess(len(src), limit)
	var header zstd.Header
	headerErr := header.Decode(src)
	if headerErr == nil && header.HasFCS { // the frame declares its content size
		if header.FrameContentSize > uint64(limit) {
			return nil, ErrTooLarge
		}
		// The declared size may be false, so do not allocate more than src can produce. Each block takes at least one byte of src.
		mostPossible := uint64(len(src)) * zstdMaxBlock
		size = int(min(header.FrameContentSize, mostPossible))
	}
	for {
		dst = slices.Grow(dst[:0], size)
		size = min(cap(dst), limit)
		out, err := dec.DecodeAll(src, dst[:0:size]) // WithDecodeAllCapLimit makes it fail at this capacity
		if err == nil {
			return out, nil
		}
		if !outOfSpace(err) {
			return out, err
		}
		if size >= limit {
			return nil, ErrTooLarge
		}
		size = 2*size + 1 // the 1 lets a size of 0 grow
		if size > smallPayload {
			size = limit // stop doubling, because all further buffers together could take twice the limit
		}
	}
}

// outOfSpace reports whether decoding failed because the output was full. If that happens within a
// block, the library returns its error for an oversized block, which can only be recognized by its text.
func outOfSpace(err error) bool {
	return errors.Is(err, zstd.ErrDecoderSizeExceeded) || strings.HasPrefix(err.Error(), "output bigger than max block size")
}
