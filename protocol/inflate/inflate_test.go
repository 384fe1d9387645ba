package inflate

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	fastflate "github.com/klauspost/compress/flate"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
)

type sample struct {
	name string
	data []byte
}

// samples returns inputs that take different paths through the decoder.
func samples(size int) []sample {
	random := rand.New(rand.NewPCG(1, 2))
	fill := func(name string, grow func(b []byte) []byte) sample {
		var b []byte
		for len(b) < size {
			b = grow(b)
		}
		return sample{name, b[:size]}
	}
	return []sample{
		fill("zeros", func(b []byte) []byte { return append(b, 0) }),
		fill("noise", func(b []byte) []byte { return append(b, byte(random.Uint32())) }),
		fill("numbers", func(b []byte) []byte { return binary.BigEndian.AppendUint64(b, random.Uint64N(1e5)) }),
		fill("json", func(b []byte) []byte {
			return fmt.Appendf(b, `{"order":%d,"state":"step-%d"}`, random.IntN(1e6), random.IntN(20))
		}),
		fill("long words", func(b []byte) []byte { return append(b, byte(8*bits.TrailingZeros32(random.Uint32())+random.IntN(8))) }),
		fill("all matches", func(b []byte) []byte {
			b = binary.BigEndian.AppendUint32(b, random.Uint32())
			distance := 1 + random.IntN(min(len(b), 1<<random.IntN(16)))
			for range random.IntN(300) {
				b = append(b, b[len(b)-distance])
			}
			return b
		}),
	}
}

var levels = []int{flate.NoCompression, flate.HuffmanOnly, flate.BestSpeed, flate.DefaultCompression}

// deflate compresses data with the standard library, in at least two blocks.
func deflate(data []byte, level int) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, level)
	w.Write(data[:len(data)/3])
	w.Flush()
	w.Write(data[len(data)/3:])
	w.Close()
	return out.Bytes()
}

func padded(stream []byte) []byte { return slices.Concat(stream, bytes.Repeat([]byte{0xa5}, Padding)) }

func TestDecode(t *testing.T) {
	for _, size := range []int{0, 1, 40, 600, 70_000} {
		for _, s := range samples(size) {
			for _, level := range levels {
				src, dst := padded(deflate(s.data, level)), make([]byte, size+1)
				name := fmt.Sprintf("%d bytes of %s at level %d", size, s.name, level)
				if !Decode(dst[:size], src) || !bytes.Equal(dst[:size], s.data) || dst[size] != 0 {
					t.Errorf("%s: refused, or decoded to other bytes", name)
				}
				if Decode(dst, src) || size > 0 && (Decode(dst[:size-1], src) || Decode(dst[:size/2], src)) {
					t.Errorf("%s: accepted with an output of another size", name)
				}
				if Decode(dst[:size], src[:len(src)-1]) || Decode(dst[:size], append(src, 0)) {
					t.Errorf("%s: accepted with a padding of another size", name)
				}
			}
		}
	}
}

// compare checks that Decode agrees with the standard library. It tries the size of the library's
// output, and otherSize.
func compare(t *testing.T, stream []byte, otherSize int) {
	t.Helper()
	r := bytes.NewReader(stream)
	want, err := io.ReadAll(flate.NewReader(r))
	for _, size := range []int{len(want), otherSize} {
		got := make([]byte, size)
		valid := err == nil && r.Len() == 0 && size == len(want)
		if ok := Decode(got, padded(stream)); ok != valid || ok && !bytes.Equal(got, want) {
			t.Fatalf("%x into %d bytes: accepted: %v; the library gives %d bytes and error %v", stream, size, ok, len(want), err)
		}
	}
}

func TestDamagedStreams(t *testing.T) {
	for _, s := range slices.Concat(samples(30), samples(600)) {
		stream := deflate(s.data, flate.DefaultCompression)
		for i := range min(len(stream), 150) {
			compare(t, stream[:i], len(s.data))
			for bit := range 8 {
				stream[i] ^= 1 << bit
				compare(t, stream, len(s.data))
				stream[i] ^= 1 << bit
			}
		}
	}
}

func TestCodesMustBeComplete(t *testing.T) {
	for lengths, want := range map[[3]uint8]bool{
		{0, 0, 0}: true, {0, 1, 0}: true, {1, 0, 1}: true, {2, 1, 2}: true,
		{0, 2, 0}: false, {1, 2, 0}: false, {1, 1, 1}: false, {1, 1, 15}: false,
	} {
		if got := new(code).build(lengths[:], literalAlphabet[:]); got != want {
			t.Errorf("lengths %v are accepted: %v, want %v", lengths, got, want)
		}
	}
}

// addRecorded seeds a fuzz target with the first gzip stream of each recorded frame. Decode must accept them all.
func addRecorded(f *testing.F) {
	const gzipHeader = 10
	added := 0
	for _, frame := range traffic.Kafka(f) {
		start := bytes.Index(frame.Bytes, []byte{0x1f, 0x8b, 8, 0})
		if start < 0 {
			continue
		}
		stream := frame.Bytes[start+gzipHeader:]
		rest := bytes.NewReader(stream)
		want, err := io.ReadAll(flate.NewReader(rest))
		if err != nil {
			f.Fatalf("%s: %v", frame.Origin, err)
		}
		stream = stream[:len(stream)-rest.Len()]
		if got := make([]byte, len(want)); !Decode(got, padded(stream)) || !bytes.Equal(got, want) {
			f.Errorf("%s: Decode differs from compress/flate", frame.Origin)
		}
		f.Add(stream, uint16(len(want)))
		added++
	}
	if added == 0 {
		f.Fatal("no recorded frame has gzip")
	}
}

func FuzzDecode(f *testing.F) {
	addRecorded(f)
	for _, s := range slices.Concat(samples(30), samples(2000)) {
		f.Add(deflate(s.data, flate.DefaultCompression), uint16(len(s.data)))
	}
	f.Fuzz(func(t *testing.T, stream []byte, size uint16) { compare(t, stream, int(size)) })
}

// BenchmarkDecode compares Decode with the library that it replaces.
func BenchmarkDecode(b *testing.B) {
	for _, size := range []int{500, 1 << 20} {
		for _, s := range samples(size) {
			src, dst := padded(deflate(s.data, flate.DefaultCompression)), make([]byte, size)
			b.Run(fmt.Sprintf("%s/%d/ours", s.name, size), func(b *testing.B) {
				b.SetBytes(int64(size))
				for b.Loop() {
					Decode(dst, src)
				}
			})
			b.Run(fmt.Sprintf("%s/%d/library", s.name, size), func(b *testing.B) {
				b.SetBytes(int64(size))
				r := fastflate.NewReader(nil)
				for b.Loop() {
					r.(fastflate.Resetter).Reset(bytes.NewReader(src), nil)
					io.ReadFull(r, dst)
				}
			})
		}
	}
}
