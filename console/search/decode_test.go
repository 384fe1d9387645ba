package search

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Two producers have transactions at the same time. One aborts its first and commits its second.
func TestTransactions(t *testing.T) {
	var log []byte
	next := int64(0)
	add := func(b record.Batch) {
		b.SetBaseOffset(next)
		next = b.NextOffset()
		log = append(log, b...)
	}
	send := func(producer int64, count int) {
		b := record.NewBuilder().SetTransactional(producer >= 0).SetProducer(producer, 0, 0)
		for range count {
			b.Append(1, nil, []byte("x"), record.Header{Key: []byte("h"), Value: make([]byte, 300)}, record.Header{Key: []byte("null")})
		}
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		add(built)
	}
	end := func(producer int64, commit bool) { add(record.EndTxnMarker(producer, 0, 0, commit, 1)) }
	send(1, 2)
	send(2, 1)
	end(1, false)
	send(1, 1)
	send(2, 1)
	end(1, true)
	end(2, true)
	send(record.NoProducerID, 1)

	for _, test := range []struct {
		decided bool
		want    []string
	}{
		{true, []string{"0 aborted", "1 aborted", "2 committed", "4 committed", "5 committed", "8 "}},
		{false, []string{"0 open", "1 open", "2 open", "4 open", "5 open", "8 "}},
	} {
		c := records.Chunk{Batches: log, Decided: test.decided, Aborted: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 1, FirstOffset: 0}}}
		var got []string
		end, err := c.Walk(0, next, func(r *records.Record) bool {
			m := newRaw(r, nil).message(&previewSelection)
			got = append(got, fmt.Sprintf("%d %s", m.Offset, m.Transaction))
			if m.Removed != 0 || m.Headers[0].Value.Size != 300 || !m.Headers[0].Value.IsPartial() || !m.Headers[1].Value.Null() || !m.Key.Null() {
				t.Errorf("offset %d: %+v", m.Offset, m)
			}
			return true
		})
		if err != nil || end != next || !slices.Equal(got, test.want) {
			t.Errorf("decided %v: %v until %d, %v; want %v until %d", test.decided, got, end, err, test.want, next)
		}
	}
}
