package record

import (
	"errors"
	"fmt"
	"io"
	"slices"

	strictsnappy "github.com/golang/snappy"
	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Codec is a compression codec, with Kafka's number.
type Codec int8

const (
	None   Codec = 0
	Gzip   Codec = 1
	Snappy Codec = 2
	LZ4    Codec = 3
	Zstd   Codec = 4
)

// DefaultLevel means the codec's own default level: gzip 6, lz4 9, zstd 3. Snappy has no levels.
const DefaultLevel = -1 << 31

// ErrTooLarge means that decompressed records are larger than the caller's limit.
var ErrTooLarge = errors.New("decompressed records exceed the bound")

var codecNames = [...]string{None: "none", Gzip: "gzip", Snappy: "snappy", LZ4: "lz4", Zstd: "zstd"}

// String returns the codec's name in compression.type.
func (c Codec) String() string {
	if c >= 0 && int(c) < len(codecNames) {
		return codecNames[c]
	}
	if c == lz4Format0 { // a number of this package's own, for the variant of LZ4 in message format 0
		return "lz4 of message format 0"
	}
	return fmt.Sprintf("codec %d", int8(c))
}

// ParseCodec returns the codec with a name, and whether the name is known. None has two names: "none", and "uncompressed" in
// the settings of topics.
func ParseCodec(name string) (Codec, bool) {
	for c, n := range codecNames {
		if n == name {
			return Codec(c), true
		}
	}
	return None, name == "uncompressed"
}

// Compress compresses src and appends the result to dst. None appends src as it is. A level outside
// of the codec's range becomes the nearest level in the range.
func Compress(dst, src []byte, codec Codec, level int) ([]byte, error) {
	switch codec {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return compressGzip(dst, src, level)
	case Snappy:
		return compressSnappy(dst, src), nil
	case LZ4:
		return compressLZ4(dst, src, level)
	case Zstd:
		return compressZstd(dst, src, level)
	}
	return dst, fmt.Errorf("compress with %v: %w", codec, errors.ErrUnsupported)
}

// Decompress returns the decompressed src in a new slice of at most limit bytes. For None it
// returns src itself. It allocates at most a small multiple of limit, whatever size src claims.
// All decompressions share a limited amount of memory, so it may have to wait, like [Batch.Records]. The result does not count
// towards that amount, so the caller must limit how many results it keeps.
//
// The error wraps ErrTooLarge if the result would be larger than limit, else kerr.CorruptMessage.
func Decompress(src []byte, codec Codec, limit int) ([]byte, error) {
	if codec == None {
		if len(src) > limit {
			return nil, ErrTooLarge
		}
		return src, nil
	}
	buf := getScratch()
	defer putScratch(buf)
	var out []byte
	err := openPayload(buf, src, codec, limit, func(payload []byte) error {
		out = slices.Clone(payload)
		return nil
	})
	return out, err
}

// decompress writes to dst[:0] and grows it as needed. codec is not None. Only openPayload calls it, so that
// every decompression counts towards the common limit.
func decompress(dst, src []byte, codec Codec, limit int) ([]byte, error) {
	var err error
	switch codec {
	case Gzip:
		dst, err = decompressGzip(dst[:0], src, limit)
	case Snappy:
		dst, err = decompressSnappy(dst[:0], src, limit, strictsnappy.Decode)
	case lenientSnappy:
		// This is for batches that are in a log already. It also accepts S2, an extension of Snappy that clients may refuse.
		codec = Snappy // for the text of an error
		dst, err = decompressSnappy(dst[:0], src, limit, snappy.Decode)
	case LZ4:
		dst, err = decompressLZ4(dst[:0], src, limit)
	case Zstd:
		dst, err = decompressZstd(dst[:0], src, limit)
	case lz4Format0:
		dst, err = decompressLZ4Format0(dst[:0], src, limit)
	default:
		err = errors.ErrUnsupported
	}
	switch {
	case err == nil:
		return dst, nil
	case errors.Is(err, ErrTooLarge):
		return nil, fmt.Errorf("%d bytes of %v, decompressed to at most %d: %w", len(src), codec, limit, ErrTooLarge)
	}
	return nil, fmt.Errorf("decompress %d bytes of %v: %w: %w", len(src), codec, kerr.CorruptMessage, err)
}

// firstGuess returns the first capacity of the output for n compressed bytes. It assumes a compression ratio of about 4.
func firstGuess(n, limit int) int { return min(limit, 4*n+512) }

// readBounded appends all output of a decompressing reader to dst, and fails with ErrTooLarge
// beyond limit bytes. restart returns that reader, positioned at the beginning. sourceBytes is the
// compressed size.
//
// The buffer doubles until it has smallPayload bytes. Larger output is read twice: first to learn its size, then into a buffer of
// that size. This saves the memory that growing would take.
//
// The sizes below have one byte more than is needed. A byte beyond limit shows that the output is too large, and a spare byte
// in the buffer lets the last Read report the end.
func readBounded(dst []byte, restart func() (io.Reader, error), sourceBytes, limit int) ([]byte, error) {
	r, err := restart()
	if err != nil {
		return nil, err
	}
	dst = slices.Grow(dst, firstGuess(sourceBytes, limit)+1)
	for {
		isFull := len(dst) == cap(dst)
		if isFull && len(dst) < smallPayload {
			dst = slices.Grow(dst, min(len(dst), limit+1-len(dst)))
		} else if isFull {
			// The output is large. Measure the rest, and start again with a buffer of the right size.
			rest, err := io.Copy(io.Discard, io.LimitReader(r, int64(limit+1-len(dst))))
			if err != nil {
				return nil, err
			}
			whole := len(dst) + int(rest)
			if whole > limit {
				return nil, ErrTooLarge
			}
			if r, err = restart(); err != nil {
				return nil, err
			}
			dst = slices.Grow(dst[:0], whole+1)
		}
		n, err := r.Read(dst[len(dst):min(cap(dst), limit+1)])
		dst = dst[:len(dst)+n]
		switch {
		case len(dst) > limit:
			return nil, ErrTooLarge
		case err == io.EOF:
			return dst, nil
		case err != nil:
			return nil, err
		}
	}
}
