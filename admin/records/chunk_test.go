package records

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// walkAll returns the offsets that a walk visits. An unreadable batch has an exclamation mark.
func walkAll(c Chunk, from, to int64) (visited string, next int64, err error) {
	var all []string
	next, err = c.Walk(from, to, func(r *Record) bool {
		all = append(all, fmt.Sprint(r.Offset)+map[bool]string{true: "!"}[r.Unreadable != nil])
		return true
	})
	return strings.Join(all, " "), next, err
}

func TestWalkAtBatchesThatItCannotRead(t *testing.T) {
	plain := func(offset int64) record.Batch { return batchAt(t, offset, record.None, record.NoProducerID) }
	damaged := batchAt(t, 3, record.Gzip, 7)
	clear(damaged.Payload())
	log := slices.Concat(plain(0), damaged, plain(6))
	aborted := []abortedTransaction{{ProducerID: 7, FirstOffset: 3}}

	builder := record.NewBuilder()
	builder.Append(1, nil, nil)
	builder.Append(1, nil, nil, slices.Repeat([]record.Header{{Key: []byte{}}}, 11)...)
	headers, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		chunk   Chunk
		to      int64
		visited string
		next    int64
		err     error
	}{
		"shown":              {Chunk{Batches: log}, 9, "0 1 2 3! 6 7 8", 9, nil},
		"shown with a copy":  {Chunk{Batches: log, VisitorWaits: true}, 9, "0 1 2 3! 6 7 8", 9, nil},
		"strict":             {Chunk{Batches: log, strict: true}, 9, "0 1 2", 3, kerr.CorruptMessage},
		"aborted":            {Chunk{Batches: log, strict: true, skipAborted: true, Decided: true, Aborted: aborted}, 8, "0 1 2 6 7", 8, nil},
		"after the end":      {Chunk{Batches: damaged, strict: true}, 2, "", 2, nil},
		"too large":          {Chunk{Batches: batchAt(t, 0, record.Gzip, 7), strict: true, maxBatchBytes: 10}, math.MaxInt64, "", 0, record.ErrTooLarge},
		"too many headers":   {Chunk{Batches: headers, strict: true, maxBatchBytes: 10 * headerBytes}, 2, "0", 1, record.ErrTooLarge},
		"headers not wanted": {Chunk{Batches: headers, strict: true, maxBatchBytes: 10 * headerBytes}, 1, "0", 1, nil},
	} {
		visited, next, err := walkAll(test.chunk, 0, test.to)
		if visited != test.visited || next != test.next || !errors.Is(err, test.err) {
			t.Errorf("%s: visited %q until %d, %v; want %q until %d, %v", name, visited, next, err, test.visited, test.next, test.err)
		}
	}
}
