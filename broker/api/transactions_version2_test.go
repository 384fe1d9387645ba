package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

func newVersion2World(t testing.TB, properties ...string) *world {
	w := newTxnWorld(t, properties...)
	w.finalized.Store(&feature.Finalized{Epoch: 6, Levels: map[string]int16{feature.Transaction: 2}})
	return w
}

// endVersion2 ends the transaction, and continues with the epoch of the response.
func (p *producer) endVersion2(commit bool) {
	p.w.t.Helper()
	resp := call[*kmsg.EndTxnResponse](p.w, 5, &kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit})
	if resp.ErrorCode != 0 || resp.ProducerID != p.id || resp.ProducerEpoch != p.epoch+1 {
		p.w.t.Fatalf("EndTxn as %d/%d: %+v, want the next epoch", p.id, p.epoch, resp)
	}
	p.epoch, p.sequence = resp.ProducerEpoch, map[int32]int32{}
}

// sendVersion2 repeats the request if the previous transaction takes long, as producers do.
func (p *producer) sendVersion2(partition int32, value string) {
	p.w.t.Helper()
	resp := p.send(13, partition, value)
	for resp.ErrorCode == kerr.ConcurrentTransactions.Code {
		resp = p.send(13, partition, value)
	}
	if resp.ErrorCode != 0 {
		p.w.t.Fatalf("%s: %+v", value, resp)
	}
}

func (p *producer) describe() kmsg.DescribeTransactionsResponseTransactionState {
	return call[*kmsg.DescribeTransactionsResponse](p.w, 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}).TransactionStates[0]
}

// Each transaction begins at once, so that its first batch races with the marker of the previous one.
// A producer of version 1 writes to the same partition.
func TestBothTransactionVersionsAtOnce(t *testing.T) {
	for _, verify := range []string{"true", "false"} {
		w := newVersion2World(t, "transaction.partition.verification.enable="+verify)
		p, old := w.begin("new"), w.begin("old")
		old.add(3, 0)
		old.must(0, "old")
		want := []string{"old"}
		const transactions = 60
		for i := range transactions {
			value := fmt.Sprint(i)
			p.sendVersion2(0, value)
			p.sendVersion2(0, value)
			if p.endVersion2(i%3 != 0); i%3 != 0 {
				want = append(want, value, value)
			}
		}
		p.settled()
		old.ended(true)
		w.expectCommitted(0, 3*transactions+2, want...)
	}
}

// Requests of an aborted transaction arrive while the next one is open in the same partitions.
func TestLateRequestsMissTheNextTransaction(t *testing.T) {
	w := newVersion2World(t)
	p := w.begin("tx")
	p.sendVersion2(0, "aborted")
	late := *p
	p.endVersion2(false)
	p.sendVersion2(0, "next")
	if code := p.txnOffsets(5, "g", 7); code != 0 {
		t.Fatalf("TxnOffsetCommit without AddOffsetsToTxn: error code %d", code)
	}
	for partition := range int32(2) { // t-1 has never heard of the producer
		if got := late.send(13, partition, "late"); got.ErrorCode != kerr.InvalidProducerEpoch.Code {
			t.Errorf("a late batch for t-%d: %+v, want InvalidProducerEpoch", partition, got)
		}
	}
	if code := late.txnOffsets(5, "g", 99); code != kerr.InvalidProducerEpoch.Code {
		t.Errorf("a late offset: error code %d, want InvalidProducerEpoch", code)
	}
	if code := late.end(5, false); code != kerr.ProducerFenced.Code {
		t.Errorf("a late EndTxn: error code %d, want ProducerFenced", code)
	}
	marker := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
	}
	tagged := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}
	tagged.UnknownTags.Set(10_000, []byte{2}) // as our coordinators send it, also those of later releases
	marker.TransactionVersion = 2
	for version, req := range map[int16]*kmsg.WriteTxnMarkersRequest{1: tagged, 2: {Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}} {
		if code := call[*kmsg.WriteTxnMarkersResponse](w, version, req).Markers[0].Topics[0].Partitions[0].ErrorCode; code != kerr.InvalidProducerEpoch.Code {
			t.Errorf("a late marker in version %d: error code %d, want InvalidProducerEpoch", version, code)
		}
	}
	p.endVersion2(true)
	p.settled()
	w.expectCommitted(0, 4, "next")
	w.expectCommitted(1, 0)
	if offset, code := w.offset("g"); offset != 7 || code != 0 {
		t.Errorf("the group has offset %d and error code %d, want 7", offset, code)
	}
}

// Operators and Kafka 3.9 end a version 2 transaction with its own epoch.
func TestMarkerWithoutVersionEndsVersion2(t *testing.T) {
	w := newVersion2World(t)
	p := w.begin("tx")
	p.sendVersion2(0, "a")
	req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
	}}}
	if code := call[*kmsg.WriteTxnMarkersResponse](w, 1, req).Markers[0].Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Errorf("error code %d", code)
	}
	w.expectCommitted(0, 2)
}

// Beside Kafka 3.9, a version 2 producer may have to send EndTxn 4, and keeps its epoch. The first
// batch of its next transaction must still wait for the marker. With EndTxn 5, the response waits.
func TestVersion2ProducerWhileTheFeatureIsOff(t *testing.T) {
	w := newTxnWorld(t)
	p := w.begin("tx")
	var want []string
	const transactions = 200
	for i := range transactions {
		p.sendVersion2(0, fmt.Sprint(i))
		if code := p.end(4, i%2 == 0); code != 0 {
			t.Fatalf("EndTxn %d: error code %d", i, code)
		}
		if i%2 == 0 {
			want = append(want, fmt.Sprint(i))
		}
	}
	p.settled()
	w.expectCommitted(0, 2*transactions, want...)
	for range 50 {
		p.sendVersion2(1, "a")
		if p.endVersion2(true); p.describe().State != "CompleteCommit" {
			t.Fatal("EndTxn 5 has responded before the markers were written")
		}
	}
}

func TestRefusedProduceAddsNothing(t *testing.T) {
	w := newVersion2World(t)
	p := w.begin("tx")
	batchOf := func(id int64) []byte {
		b := record.NewBuilder().SetProducer(id, p.epoch, 0).SetTransactional(true)
		b.Append(1, nil, nil)
		records, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return records
	}
	twoProducers := produceOne("t", 0, -1, batchOf(p.id))
	twoProducers.Topics[0].Partitions = append(twoProducers.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: 1, Records: batchOf(p.id + 1)})
	for want, req := range map[*kerr.Error]*kmsg.ProduceRequest{
		kerr.InvalidProducerIDMapping: twoProducers,
		kerr.InvalidTopicException:    produceOne(protocol.TransactionStateTopic, 0, -1, batchOf(p.id)),
		kerr.UnknownTopicOrPartition:  produceOne("t", 9, -1, batchOf(p.id)),
		kerr.UnknownTopicID:           produceOne("missing", 0, -1, batchOf(p.id)),
	} {
		req.TransactionID = &p.name
		if got := call[*kmsg.ProduceResponse](w, 13, req).Topics[0]; got.Partitions[0].ErrorCode != want.Code || got.TopicID != req.Topics[0].TopicID {
			t.Errorf("%+v, want %s", got, want.Message)
		}
		if s := p.describe(); s.State != "Empty" {
			t.Fatalf("after %s the transaction is %+v", want.Message, s)
		}
	}
}

// The view knows a topic's new id before the replica does, or the other way round.
func TestProduceByIDMissesAnotherTopicOfTheName(t *testing.T) {
	w := newWorld(t)
	w.lead("t", 1, 0)
	req := produceOne("t", 0, 1, batch(1, 10))
	req.Topics[0].TopicID = topicID("created again")
	w.view.Apply(cluster.Update{ControllerID: self, Topics: []cluster.TopicUpdate{
		{Name: "t", ID: req.Topics[0].TopicID, Partitions: []cluster.Partition{{Leader: self, Replicas: []int32{self}, ISR: []int32{self}}}},
	}})
	if _, known := w.view.Snapshot().TopicByID(req.Topics[0].TopicID); !known {
		t.Fatal("the view does not know the new id")
	}
	if got := call[*kmsg.ProduceResponse](w, 13, req).Topics[0].Partitions[0]; got.ErrorCode != kerr.UnknownTopicID.Code {
		t.Errorf("%+v, want UnknownTopicID", got)
	}
}

// Brokers add the partitions of several transactions in one request.
func TestBatchedAdds(t *testing.T) {
	w := newVersion2World(t)
	a, b := w.begin("a"), w.begin("b")
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	for i, p := range []*producer{a, {name: "unknown"}, b, b} {
		req.Transactions = append(req.Transactions, kmsg.AddPartitionsToTxnRequestTransaction{
			TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, VerifyOnly: i == 3,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{int32(i / 3)}}},
		})
	}
	var codes []int16
	for _, txn := range call[*kmsg.AddPartitionsToTxnResponse](w, 5, req).Transactions {
		codes = append(codes, txn.Topics[0].Partitions[0].ErrorCode)
	}
	if want := []int16{0, kerr.InvalidProducerIDMapping.Code, 0, kerr.TransactionAbortable.Code}; !slices.Equal(codes, want) {
		t.Errorf("error codes %d, want %d", codes, want)
	}
	if a.describe().State != "Ongoing" || b.describe().State != "Ongoing" {
		t.Errorf("the transactions are %+v and %+v, want both open", a.describe(), b.describe())
	}
}

func TestListTransactionsByPattern(t *testing.T) {
	w := newTxnWorld(t)
	for _, id := range []string{"a", "ab", "b", "a.b"} {
		w.begin(id)
	}
	for pattern, want := range map[string]string{
		"": "a a.b ab b", "a": "a", "a|b": "a b", "a.*": "a a.b ab", `\Qa.b`: "a.b", "(?i)A.": "ab", "c": "",
		"[": "invalid", "a)|(b": "invalid", strings.Repeat("a", 1025): "invalid", strings.Repeat(".{1000}", 5): "invalid",
		"(?i)[" + strings.Repeat(`B-\x{1E942}`, 90) + "]": "invalid",
	} {
		resp := call[*kmsg.ListTransactionsResponse](w, 2, &kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: &pattern})
		var ids []string
		for _, s := range resp.TransactionStates {
			ids = append(ids, s.TransactionalID)
		}
		if resp.ErrorCode == kerr.InvalidRegularExpression.Code {
			ids = append(ids, "invalid")
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("%.20q matches %q with error code %d, want %q", pattern, got, resp.ErrorCode, want)
		}
	}
}

// BenchmarkTransaction runs transactions of one record in each version, including their markers.
func BenchmarkTransaction(b *testing.B) {
	for name, transact := range map[string]func(p *producer){
		"version1": func(p *producer) {
			p.add(3, 0)
			p.must(0, "a")
			if code := p.end(4, true); code != 0 {
				p.w.t.Fatalf("EndTxn: error code %d", code)
			}
		},
		"version2": func(p *producer) {
			p.sendVersion2(0, "a")
			p.endVersion2(true)
		},
	} {
		b.Run(name, func(b *testing.B) {
			w := newVersion2World(b, "log.dirs="+b.TempDir())
			p := w.begin("tx")
			b.ReportAllocs()
			for b.Loop() {
				if transact(p); p.epoch > 30_000 {
					p = w.begin(fmt.Sprint("tx", p.id))
				}
			}
		})
	}
}
