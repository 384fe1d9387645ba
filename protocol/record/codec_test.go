package record

import (
	"bytes"
	stdgzip "compress/gzip"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

func TestCodecsRoundTrip(t *testing.T) {
	race.SkipSequential(t)
	inputs := map[string][]byte{
		"empty":  {},
		"short":  []byte("x"),
		"text":   []byte(strings.Repeat("gracchus ", 1000)),
		"large":  bytes.Repeat([]byte{1, 2, 3, 4, 5, 6, 7}, 20_000),
		"random": pseudoRandom(70_000),
	}
	for _, codec := range allCodecs {
		for name, in := range inputs {
			for _, level := range []int{DefaultLevel, math.MinInt32 + 1, 9, 1000} {
				t.Run(fmt.Sprintf("%v/%s/%d", codec, name, level), func(t *testing.T) {
					c, err := Compress([]byte("before"), in, codec, level)
					if err != nil || !bytes.HasPrefix(c, []byte("before")) {
						t.Fatalf("error %v, the output begins with %q; want the given prefix", err, c[:6])
					}
					got, err := Decompress(c[6:], codec, len(in))
					if err != nil || !bytes.Equal(got, in) {
						t.Fatalf("%d bytes, %v; want %d", len(got), err, len(in))
					}
					if len(in) > 0 {
						if _, err := Decompress(c[6:], codec, len(in)-1); !errors.Is(err, ErrTooLarge) {
							t.Errorf("with a limit one byte too small: error %v, want ErrTooLarge", err)
						}
					}
				})
			}
		}
	}
}

func pseudoRandom(n int) []byte {
	b := make([]byte, n)
	x := uint32(1)
	for i := range b {
		x = x*1664525 + 1013904223
		b[i] = byte(x >> 24)
	}
	return b
}

func TestDecompressGarbage(t *testing.T) {
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd, 5, 7} {
		t.Run(codec.String(), func(t *testing.T) {
			good, _ := Compress(nil, []byte(strings.Repeat("abc", 100)), codec, DefaultLevel)
			for name, in := range map[string][]byte{
				"noise":   pseudoRandom(100),
				"cut off": good[:len(good)*2/3],
			} {
				if len(in) == 0 {
					continue
				}
				if got, err := Decompress(in, codec, 1<<20); !errors.Is(err, kerr.CorruptMessage) {
					t.Errorf("%s: decompressed to %d bytes, error %v; want CorruptMessage", name, len(got), err)
				}
			}
		})
	}
}

// TestDecompressionBombs gives each codec a few bytes that claim or yield a lot. The memory
// allocated must stay near the limit.
func TestDecompressionBombs(t *testing.T) {
	race.SkipSequential(t)
	const limit = 1 << 16
	bomb := func(codec Codec) []byte {
		b, err := Compress(nil, make([]byte, 1<<23), codec, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	snappyClaim := []byte{0xff, 0xff, 0xff, 0xff, 0x0f, 0} // a block of 4 GiB − 1
	// CVE-2023-34455: a chunk of Java's clients that claims 2 GiB − 1.
	snappyChunk := []byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01\x7f\xff\xff\xff\x05")
	// A zstd frame that claims 2⁶² bytes of content and a window of 2 GiB.
	zstdClaim, _ := hex.DecodeString("28b52ffd" + "c0" + "b0" + "0000000000000040" + "010000")
	for name, c := range map[string]struct {
		codec Codec
		src   []byte
	}{
		"gzip": {Gzip, bomb(Gzip)}, "snappy": {Snappy, bomb(Snappy)}, "lz4": {LZ4, bomb(LZ4)}, "zstd": {Zstd, bomb(Zstd)},
		"snappy's claim": {Snappy, snappyClaim}, "snappy's chunk": {Snappy, snappyChunk}, "zstd's claim": {Zstd, zstdClaim},
	} {
		t.Run(name, func(t *testing.T) {
			Decompress(c.src, c.codec, limit) // fill the pools
			const runs = 10
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range runs {
				if _, err := Decompress(c.src, c.codec, limit); err == nil {
					t.Fatal("input that expands beyond the limit was decompressed")
				}
			}
			runtime.ReadMemStats(&after)
			if got := (after.TotalAlloc - before.TotalAlloc) / runs; got > 8*limit {
				t.Errorf("%d bytes of input allocated %d bytes, want at most eight times the limit %d", len(c.src), got, limit)
			}
		})
	}
}

// TestGzipIsReadByOthers reads our gzip with the standard library's decoder.
func TestGzipIsReadByOthers(t *testing.T) {
	c, err := Compress(nil, []byte("hello"), Gzip, DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	r, err := stdgzip.NewReader(bytes.NewReader(c))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); string(got) != "hello" || err != nil {
		t.Errorf("gzip read %q, error %v; want hello", got, err)
	}
}

// Consumers must be able to read what the broker accepts. The inputs have a name, two members, trailing bytes, damage and cuts.
func TestGzipAgreesWithStandardLibrary(t *testing.T) {
	plain := streamed(t, events(400), Gzip)
	var named bytes.Buffer
	w := stdgzip.NewWriter(&named)
	w.Name = "name"
	w.Write(events(400))
	w.Close()
	inputs := [][]byte{plain, named.Bytes(), slices.Concat(plain, plain), slices.Concat(plain, plain[len(plain)-gzipTrailer:])}
	for i := range plain {
		damaged := slices.Clone(plain)
		damaged[i] ^= 2
		inputs = append(inputs, damaged, plain[:i])
	}
	for _, src := range inputs {
		var want []byte
		r, wantErr := stdgzip.NewReader(bytes.NewReader(src))
		if wantErr == nil {
			want, wantErr = io.ReadAll(r)
		}
		got, err := Decompress(src, Gzip, LargePayload)
		if errors.Is(err, kerr.CorruptMessage) != (wantErr != nil) || wantErr == nil && !bytes.Equal(got, want) {
			t.Errorf("%x: %d bytes, error %v; want %d, error %v", src, len(got), err, len(want), wantErr)
		}
	}
}

// TestLZ4FrameHeader checks that the frame's descriptor is the one that Java's producer writes:
// version 1, independent blocks, no checksums of blocks or content, blocks of 64 KiB, and the
// checksum of the header.
func TestLZ4FrameHeader(t *testing.T) {
	c, err := Compress(nil, []byte("hello hello hello hello hello"), LZ4, DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	if want := unhex(t, "04224d18604082"); !bytes.HasPrefix(c, want) {
		t.Errorf("frame begins with %x, want %x", c[:7], want)
	}
}

// Java and others compress as a stream, so the frame does not have the size of its content.
func TestZstdOfUnknownSize(t *testing.T) {
	race.SkipSequential(t)
	for _, in := range [][]byte{make([]byte, 5<<20), bytes.Repeat([]byte("gracchus "), 100_000), bytes.Repeat(pseudoRandom(1000), 300)} {
		var stream bytes.Buffer
		w, err := zstd.NewWriter(&stream)
		if err != nil {
			t.Fatal(err)
		}
		for piece := range slices.Chunk(in, 1000) {
			w.Write(piece)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if got, err := Decompress(stream.Bytes(), Zstd, len(in)); err != nil || !bytes.Equal(got, in) {
			t.Errorf("%d compressed bytes: got %d bytes, error %v; want %d", stream.Len(), len(got), err, len(in))
		}
		if _, err := Decompress(stream.Bytes(), Zstd, len(in)-1); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%d compressed bytes with a limit one byte too small: error %v, want ErrTooLarge", stream.Len(), err)
		}
	}
}

func TestSnappyFraming(t *testing.T) {
	c, _ := Compress(nil, []byte("hello"), Snappy, DefaultLevel)
	if want := unhex(t, "82534e4150505900"+"00000001"+"00000001"); !bytes.HasPrefix(c, want) {
		t.Errorf("begins with %x, want %x", c[:16], want)
	}
	bare := unhex(t, "05"+"10"+hex.EncodeToString([]byte("hello")))
	if got, err := Decompress(bare, Snappy, 100); string(got) != "hello" || err != nil {
		t.Errorf("a bare block was decompressed to %q, error %v; want hello", got, err)
	}
}

// In S2, a copy with offset 0 repeats the last offset. In Snappy it is invalid.
func TestSnappyRefusesS2(t *testing.T) {
	block := unhex(t, "09"+"0061"+"0101"+"0100")
	if got, err := Decompress(block, lenientSnappy, 100); string(got) != "aaaaaaaaa" {
		t.Errorf("the lenient decoder gives %q, error %v; want nine letters", got, err)
	}
	if _, err := Decompress(block, Snappy, 100); !errors.Is(err, kerr.CorruptMessage) {
		t.Errorf("error %v, want CorruptMessage", err)
	}
}

func TestCodecNames(t *testing.T) {
	for _, c := range allCodecs {
		if got, ok := ParseCodec(c.String()); got != c || !ok {
			t.Errorf("%v was parsed as %v, %v", c, got, ok)
		}
	}
	if got, ok := ParseCodec("uncompressed"); got != None || !ok {
		t.Errorf("uncompressed was parsed as %v, %v; want %v", got, ok, None)
	}
	if _, ok := ParseCodec("brotli"); ok {
		t.Error("brotli was parsed as a codec")
	}
}

func fuzzCodec(f *testing.F, codec Codec) {
	for _, in := range []string{"", "x", strings.Repeat("gracchus ", 50)} {
		c, err := Compress(nil, []byte(in), codec, DefaultLevel)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(c)
	}
	for _, c := range recordedPayloads(f, codec) {
		f.Add(c)
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		const limit = 1 << 16
		out, err := Decompress(src, codec, limit)
		if err != nil {
			if !errors.Is(err, kerr.CorruptMessage) && !errors.Is(err, ErrTooLarge) {
				t.Fatalf("error %v, want CorruptMessage or ErrTooLarge", err)
			}
			return
		}
		if len(out) > limit {
			t.Fatalf("decompressed to %d bytes, want at most %d", len(out), limit)
		}
		again, err := Compress(nil, out, codec, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := Decompress(again, codec, limit); err != nil || !bytes.Equal(back, out) {
			t.Fatalf("compressed and decompressed again: error %v, want the same bytes", err)
		}
	})
}

func FuzzGzip(f *testing.F)   { fuzzCodec(f, Gzip) }
func FuzzSnappy(f *testing.F) { fuzzCodec(f, Snappy) }
func FuzzLZ4(f *testing.F)    { fuzzCodec(f, LZ4) }
func FuzzZstd(f *testing.F)   { fuzzCodec(f, Zstd) }
