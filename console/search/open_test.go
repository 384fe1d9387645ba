package search

import (
	"math"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The batch takes all the memory for decompression.
func TestOthersDecompressWhileTheDecoderWaits(t *testing.T) {
	b := record.NewBuilder().SetCodec(record.LZ4, record.DefaultLevel)
	b.Append(1, nil, make([]byte, 9<<20))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	old, err := record.DownConvert(nil, batch, 1, 0, math.MaxInt, 10<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, stored := range [][]byte{batch, old} {
		c := records.Chunk{Batches: stored, VisitorWaits: true}
		decoder := func([]byte, bool) *schemas.Decoded {
			done := make(chan error, 1)
			go func() {
				_, err := record.Decompress(batch.Payload(), record.LZ4, 10<<20)
				done <- err
			}()
			select {
			case <-done:
			case <-time.After(30 * time.Second):
				t.Fatal("another batch cannot be decompressed")
			}
			return nil
		}
		size := 0
		_, err := c.Walk(0, 1, func(r *records.Record) bool {
			size = newRaw(r, decoder).message(&previewSelection).Value.Size
			return true
		})
		if err != nil || size != 9<<20 {
			t.Errorf("the value has %d bytes; error %v", size, err)
		}
	}
}
