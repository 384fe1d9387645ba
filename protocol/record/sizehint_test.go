package record

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// events returns n bytes of JSON that compress to about a third.
func events(n int) []byte {
	random := rand.New(rand.NewPCG(1, 2))
	var b []byte
	for len(b) < n {
		b = fmt.Appendf(b, `{"order":%d,"state":"step-%d"}`, random.Uint32(), random.IntN(20))
	}
	return b[:n]
}

// streamed compresses like Java's producer, whose zstd frames do not have the size of their content.
func streamed(t testing.TB, in []byte, codec Codec) []byte {
	if codec == Zstd {
		return flushedZstd(in, len(in))
	}
	out, err := Compress(nil, in, codec, DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func flushedZstd(in []byte, flushBytes int) []byte {
	var out bytes.Buffer
	w, _ := zstd.NewWriter(&out, zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(1))
	for piece := range slices.Chunk(in, flushBytes) {
		w.Write(piece)
		w.Flush()
	}
	w.Close()
	return out.Bytes()
}

func TestMediumPayloadSkipsTheSmallBuffer(t *testing.T) {
	race.SkipSequential(t)
	in := events(smallPayload + 100_000)
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		small := make([]byte, 2*smallPayload)
		err := openPayload(&small, streamed(t, in, codec), codec, LargePayload, func(payload []byte) error {
			if !bytes.Equal(payload, in) {
				t.Errorf("%v: the payload differs from the input", codec)
			}
			return nil
		})
		if err != nil || small[0] != 0 {
			t.Errorf("%v: the small buffer begins with %q, error %v; want it unused", codec, small[:8], err)
		}
	}
}

func TestSizeHintIsClose(t *testing.T) {
	race.SkipSequential(t)
	const size = 300_000
	for _, codec := range []Codec{Gzip, LZ4, Zstd} {
		src := streamed(t, events(size), codec)
		if got := sizeHint(src, codec, LargePayload); got < size*0.97 || got > size*1.03 {
			t.Errorf("%v: hint %d, want about %d", codec, got, size)
		}
		for n := range src {
			if got := sizeHint(src[:n:n], codec, size); got < 0 || got > size {
				t.Fatalf("%v, cut off after %d bytes: hint %d, want at most the limit", codec, n, got)
			}
		}
	}
}

// A producer that flushes often writes blocks that are not full.
func TestWrongSizeHintRefusesNothing(t *testing.T) {
	in := events(400_000)
	if got := sizeHint(flushedZstd(in, 5000), Zstd, LargePayload); got != 0 {
		t.Errorf("hint %d for very small blocks, want none", got)
	}
	src := flushedZstd(in, 40_000)
	hint := sizeHint(src, Zstd, LargePayload)
	if hint <= smallPayload {
		t.Fatalf("hint %d, but this test needs one that is much too high", hint)
	}
	for _, limit := range []int{len(in), hint - 1, hint, LargePayload} {
		if got, err := Decompress(src, Zstd, limit); err != nil || !bytes.Equal(got, in) {
			t.Errorf("limit %d: got %d bytes, error %v; want %d", limit, len(got), err, len(in))
		}
	}
}
