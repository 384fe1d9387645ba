package records

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// batchAt returns a batch with three records: one with a header, one that is empty, and a tombstone.
func batchAt(t *testing.T, offset int64, codec record.Codec, producer int64) record.Batch {
	t.Helper()
	b := record.NewBuilder().SetBaseOffset(offset).SetCodec(codec, record.DefaultLevel).SetTransactional(producer >= 0).SetProducer(producer, 0, 0)
	b.Append(1000, nil, []byte("a"), record.Header{Key: []byte("h"), Value: []byte("x")})
	b.Append(2000, []byte{}, []byte{})
	b.Append(3000, []byte("k"), nil)
	built, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func describe(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		ms := r.Timestamp.UnixMilli()
		if r.Attrs.TimestampType() < 0 {
			ms = -1
		}
		lines = append(lines, fmt.Sprintf("%d %d %#v %#v %q", r.Offset, ms, r.Key, r.Value, r.Headers))
	}
	return lines
}

func decodeAll(t *testing.T, c Chunk, from int64) (records []*kgo.Record, next int64, err error) {
	t.Helper()
	c.Batches, next, err = wholeBatches(c.Batches)
	if err != nil {
		return nil, next, err
	}
	err = new(Reader).decode(t.Context(), c, from, Follow, func(group []*kgo.Record) error {
		records = append(records, group...)
		return nil
	})
	return records, next, err
}

// The decoder finds what package kgo finds: in all formats and codecs, from the middle of a batch, with aborted
// transactions, and in a response that is cut off.
func TestDecodeLikeKgo(t *testing.T) {
	var log []byte
	offset := int64(0)
	add := func(b record.Batch, magic int8) {
		offset = b.NextOffset()
		if magic == 2 {
			log = append(log, b...)
			return
		}
		old, err := record.DownConvert(nil, b, magic, 0, 1<<20, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, old...)
	}
	for _, magic := range []int8{1, 0, 2} {
		for _, codec := range []record.Codec{record.Gzip, record.None, record.Snappy} {
			add(batchAt(t, offset, codec, record.NoProducerID), magic)
		}
	}
	aborted := []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7, FirstOffset: offset}}
	for _, commit := range []bool{false, true} {
		add(batchAt(t, offset, record.Zstd, 7), 2)
		add(batchAt(t, offset, record.LZ4, record.NoProducerID), 2)
		marker := record.EndTxnMarker(7, 0, 0, commit, 1)
		marker.SetBaseOffset(offset)
		add(marker, 2)
	}
	log = append(log, batchAt(t, offset, record.None, record.NoProducerID)[:70]...)

	response := kmsg.FetchResponseTopicPartition{RecordBatches: log, AbortedTransactions: aborted}
	want, wantNext := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: 1, IsolationLevel: kgo.ReadCommitted()}, &response, kgo.DefaultDecompressor(), nil)
	if want.Err != nil || len(want.Records) != 35 {
		t.Fatalf("kgo finds %d records: %v", len(want.Records), want.Err)
	}
	got, next, err := decodeAll(t, Chunk{Batches: log, Aborted: aborted, Decided: true}, 1)
	if err != nil || next != wantNext || !slices.Equal(describe(got), describe(want.Records)) {
		t.Errorf("until %d, %v:\n%s\nwant until %d:\n%s", next, err, strings.Join(describe(got), "\n"), wantNext, strings.Join(describe(want.Records), "\n"))
	}
}

func TestDecodeDamagedBatch(t *testing.T) {
	log := slices.Concat(batchAt(t, 0, record.None, record.NoProducerID), batchAt(t, 3, record.None, record.NoProducerID))
	log[len(log)-3] ^= 1
	got, _, err := decodeAll(t, Chunk{Batches: log}, 0)
	if len(got) != 3 || !errors.Is(err, kerr.CorruptMessage) || isTemporary(err) {
		t.Errorf("%d records and the error %v; want those of the first batch, and a final error", len(got), err)
	}
}
