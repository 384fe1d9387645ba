package machine

import (
	"bytes"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A batch in a used buffer has the same bytes as one in new memory.
func TestRecycledBuffersGiveTheSameBatches(t *testing.T) {
	for _, size := range []int{1, 2 << 10, 4 << 10, 5000, 100 << 10, 1 << 20, 2 << 20} {
		for _, capacity := range []int{size, size + 1, cap(newBuffer(size))} {
			Recycle(bytes.Repeat([]byte{0xff}, capacity)[:capacity:capacity])
		}
		if buf := newBuffer(size); len(buf) != 0 || cap(buf) < size || cap(buf) >= 2*size {
			t.Errorf("the buffer for %d bytes has the length %d and the capacity %d", size, len(buf), cap(buf))
		}
		for _, codec := range []record.Codec{record.None, record.Snappy} {
			build := func(b *record.Builder, producer int64) *record.Builder {
				b.SetCodec(codec, record.DefaultLevel).SetProducer(producer, 2, 3).Append(1, nil, make([]byte, size))
				return b
			}
			b := build(record.NewBuilder(), 1)
			want, _ := b.Build()
			for _, room := range []int{0, b.Size() - 1, b.Size()} {
				got, err := build(record.NewBuilder().Use(bytes.Repeat([]byte{0xff}, room)[:room:room]), 9).Take()
				if err != nil {
					t.Fatal(err)
				}
				if got.ReplaceProducer(1, 2, 3); !bytes.Equal(got, want) {
					t.Errorf("%d bytes, codec %v: the batch in a used buffer of %d bytes differs", size, codec, room)
				}
			}
		}
	}
}
