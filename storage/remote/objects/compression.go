package objects

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	zstdWindow       = 1 << 20
	zstdDecoderBytes = 512 << 10 // the tables and block buffers of a decoder
	zstdSlack        = 16        // extra bytes after the output buffer, with which the decoder copies faster
)

// zstdPool keeps encoders and decoders until the garbage collector takes them. They start no goroutines.
type zstdPool struct{ encoders, decoders sync.Pool }

// compress appends src to dst as one zstd frame. It uses zstd's single-segment mode, in which a frame always states its
// content size. Aiven's tiered storage plugin needs that.
func (z *zstdPool) compress(dst, src []byte) []byte {
	encoder, ok := z.encoders.Get().(*zstd.Encoder)
	if !ok {
		// The options are valid, so there is no error.
		encoder, _ = zstd.NewWriter(nil,
			zstd.WithEncoderConcurrency(1),
			zstd.WithSingleSegment(true),
			zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithWindowSize(zstdWindow))
	}
	defer z.encoders.Put(encoder)
	return encoder.EncodeAll(src, dst)
}

// decompress decodes a frame into dst, and returns the filled part. It fails if the content has more than len(dst) bytes.
func (z *zstdPool) decompress(dst, frame []byte) ([]byte, error) {
	var header zstd.Header
	if err := header.Decode(frame); err != nil || !header.HasFCS {
		return nil, errors.New("it is not a zstd frame with a content size")
	}
	decoder, ok := z.decoders.Get().(*zstd.Decoder)
	if !ok {
		decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)) // the options are valid
	}
	defer z.decoders.Put(decoder)
	// DecodeAll appends to its second argument. With WithDecodeAllCapLimit, it fails instead of exceeding the capacity.
	return decoder.DecodeAll(frame, dst[:0:len(dst)])
}

// maxStoredBytes returns the largest size that a chunk can have after compression and encryption. For data that cannot be
// compressed, it allows zstd an overhead of 1/256 and 128 bytes. Encryption adds sealBytes.
func maxStoredBytes(chunkBytes int64) int64 { return chunkBytes + (chunkBytes >> 8) + 128 + sealBytes }
