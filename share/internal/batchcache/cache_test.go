package batchcache

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// get returns a batch whose only key depends on its offset, and checks that key.
func get(t *testing.T, c *Cache[int], owner int, offset, start int64, codec record.Codec, keySize int) *Batch {
	t.Helper()
	key := bytes.Repeat([]byte{byte(offset)}, keySize)
	builder := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
	builder.Append(0, key, nil)
	stored, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	b, err := c.Get(Key[int]{owner, offset, len(stored), stored.CRC()}, start, 8<<20, func(to []byte) error {
		copy(to, stored)
		return nil
	})
	if err != nil || b.Err != nil || b.Len() != 1 {
		t.Fatalf("batch %d is %+v, error %v", offset, b, err)
	}
	for r := range b.From(0) {
		if !bytes.Equal(r.Key, key) {
			t.Fatalf("batch %d has the key of another one", offset)
		}
	}
	return b
}

func TestOwnerReusesOnlyBatchesThatItNoLongerNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New[int](1<<20, 4)
		first := get(t, c, 1, 0, 0, record.None, 10)
		second := get(t, c, 1, 1, 0, record.None, 10)
		if second == first || get(t, c, 2, 5, 5, record.None, 10) == first {
			t.Error("a batch is reused that its owner needs")
		}
		if get(t, c, 1, 2, 1, record.None, 10) != first {
			t.Error("the batch below the start offset is not reused")
		}
		time.Sleep(reuseAfter)
		if get(t, c, 1, 3, 1, record.None, 10) != second {
			t.Error("the idle batch is not reused")
		}
	})
}

func TestReusedMemoryDamagesNoOtherBatch(t *testing.T) {
	const limit = 8 << 20
	codecs := []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd}
	sizes := []int{1, 5000, 300, 1100 << 10, 70_000, 20, 9000}
	random := rand.New(rand.NewPCG(1, 2))
	c := New[int](limit, 4)
	for step := range 200 {
		start := step / 4
		offset := start + random.IntN(4)
		get(t, c, random.IntN(2), int64(offset), int64(start), codecs[offset%len(codecs)], sizes[offset%len(sizes)])
		if c.Bytes() > limit {
			t.Fatalf("the cache has %d bytes", c.Bytes())
		}
	}
	c.Drop(0)
	c.Drop(1)
	if c.Bytes() != 0 {
		t.Errorf("the empty cache has %d bytes", c.Bytes())
	}
}
