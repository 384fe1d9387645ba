package txn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A partition knows only producer ids, and so cannot find their coordinators. When it may disagree with them about a transaction, as
// after a gap, its leader sends an Inquiry to all brokers that lead a partition of the transaction log. This file has that request, and
// answer.go the other side.

// Inquiry is what a broker asks another about transactions.
type Inquiry struct {
	Gaps []PartitionGap    `json:"gaps,omitempty"`
	Open []OpenTransaction `json:"open,omitempty"`
	// Sync comes only from the previous release, which repeats it until Answer.Synced has these partitions of __consumer_offsets.
	Sync []protocol.TopicPartition `json:"sync,omitempty"`
}

// PartitionGap is a partition with a gap, whose transactions have not been compared with their coordinators yet.
type PartitionGap struct {
	TP protocol.TopicPartition `json:"tp"`
	// ClosedMS is for how long the partition has refused transactions. One that has begun since then has lost nothing there.
	ClosedMS int64 `json:"closedMs"`
	// MayHideSynced is always true. It keeps the previous release from relying on the syncs that it has asked for.
	MayHideSynced bool `json:"mayHideSynced"`
}

// OpenTransaction is a transaction that has no marker in a partition.
type OpenTransaction struct {
	TP         protocol.TopicPartition `json:"tp"`
	ProducerID int64                   `json:"producerId"`
	Epoch      int16                   `json:"epoch"`
}

// Answer is the response to an Inquiry.
type Answer struct {
	// Covered has the partitions of the transaction log for which the answer speaks, and HasGap tells whether one has a gap.
	Covered []int32 `json:"covered,omitempty"`
	HasGap  bool    `json:"hasGap,omitempty"`
	// Verdicts has the transactions of Inquiry.Open whose producer the coordinator knows.
	Verdicts []Verdict `json:"verdicts,omitempty"`
	// Suspects has the transactions that may have lost records in a partition of Inquiry.Gaps.
	Suspects []Suspect                 `json:"suspects,omitempty"`
	Synced   []protocol.TopicPartition `json:"synced,omitempty"`
}

// Verdict says what becomes of an open transaction.
type Verdict struct {
	OpenTransaction
	ID      string  `json:"id"`
	Outcome Outcome `json:"outcome"`
	// MarkerEpoch is the producer epoch of the marker that the leader writes.
	MarkerEpoch int16 `json:"markerEpoch"`
}

// Outcome is the content of a Verdict.
type Outcome string

const (
	Running Outcome = "running" // the coordinator will send a marker
	Commit  Outcome = "commit"
	Abort   Outcome = "abort"
)

// Suspect is the last transaction that a producer has committed in a partition, or its open one, which must abort now.
type Suspect struct {
	TP         protocol.TopicPartition `json:"tp"`
	ID         string                  `json:"id"`
	ProducerID int64                   `json:"producerId"`
	Doomed     bool                    `json:"doomed,omitempty"`
	// The other fields describe a commit: the epoch of its markers, and the time of its decision.
	Epoch    int16 `json:"epoch"`
	Version2 bool  `json:"version2,omitempty"`
	TimeMS   int64 `json:"timeMs"`
}

// inquiryTag is the tagged field of an AddPartitionsToTxn request that has an Inquiry, and of the response that has the Answer. Both
// are JSON. A broker that skips the tag changes nothing.
const inquiryTag = 10_000

// ReadInquiry returns the inquiry in a request, if it has a readable one.
func ReadInquiry(req *kmsg.AddPartitionsToTxnRequest) (inquiry *Inquiry, found bool) {
	return readTag[Inquiry](&req.UnknownTags)
}

// WriteAnswer puts an answer into a response.
func WriteAnswer(resp *kmsg.AddPartitionsToTxnResponse, a *Answer) { writeTag(&resp.UnknownTags, a) }

func readTag[T any](tags *kmsg.Tags) (value *T, found bool) {
	tags.Each(func(tag uint32, field []byte) {
		if tag == inquiryTag {
			value = new(T)
			found = json.Unmarshal(field, value) == nil
		}
	})
	return value, found
}

func writeTag(tags *kmsg.Tags, value any) {
	field, _ := json.Marshal(value) // the types have nothing that can fail
	tags.Set(inquiryTag, field)
}

// inquire sends an inquiry to one broker. understood is false if the broker skips the tag, as Kafka does.
func (m *markerSender) inquire(ctx context.Context, to peer.Target, inquiry *Inquiry) (a *Answer, understood bool, err error) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	// Kafka never responds to a request without transactions. It refuses this one, which has no id.
	req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{VerifyOnly: true}}
	writeTag(&req.UnknownTags, inquiry)
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	response, err := m.sender.Send(ctx, to, req)
	if err != nil {
		return nil, false, fmt.Errorf("ask broker %d about transactions: %w", to.Broker, err)
	}
	resp := response.(*kmsg.AddPartitionsToTxnResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, false, fmt.Errorf("ask broker %d about transactions: %w", to.Broker, err)
	}
	a, understood = readTag[Answer](&resp.UnknownTags)
	return a, understood, nil
}

// Findings are the answers of all coordinators.
type Findings struct {
	Verdicts map[OpenTransaction]Verdict
	Suspects []Suspect
	HasGap   bool // a partition of the transaction log has a gap
	// Incomplete is nil if each coordinator has answered, or is on a broker that never will. HasUnknown means that there is such a
	// broker, one that does not understand inquiries.
	Incomplete error
	HasUnknown bool
}

var errNoAnswer = errors.New("a partition of __transaction_state has no leader, or is being loaded")

// InquireAll sends an inquiry to all coordinators. It has side effects only on the transactions of inquiry.Gaps.
func (c *Coordinator) InquireAll(ctx context.Context, inquiry *Inquiry) Findings {
	f := Findings{Verdicts: map[OpenTransaction]Verdict{}}
	topic, known := c.markers.view.Snapshot().Topic(protocol.TransactionStateTopic)
	if !known {
		f.Incomplete = errNoAnswer
		return f
	}
	led := map[int32][]int32{} // the partitions of each leader
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		if p.Leader < 0 {
			f.Incomplete = errNoAnswer
			continue
		}
		led[p.Leader] = append(led[p.Leader], p.ID)
	}
	if f.Incomplete != nil && len(inquiry.Gaps) > 0 { // a gap needs all answers, so spare the others the work
		return f
	}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for broker, partitions := range led {
		requests.Go(func() {
			a, understood, err := c.markers.inquire(ctx, peer.Target{Broker: broker, Purpose: peer.ForTransactionInquiries}, inquiry)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				f.Incomplete = err
			case !understood:
				f.HasUnknown = true
			default:
				f.add(a, partitions)
			}
		})
	}
	requests.Wait()
	return f
}

// add takes over the answer of the broker that should lead these partitions of the transaction log.
func (f *Findings) add(a *Answer, partitions []int32) {
	if slices.ContainsFunc(partitions, func(n int32) bool { return !slices.Contains(a.Covered, n) }) {
		f.Incomplete = errNoAnswer
	}
	for _, v := range a.Verdicts {
		f.Verdicts[v.OpenTransaction] = v
	}
	f.Suspects = append(f.Suspects, a.Suspects...)
	f.HasGap = f.HasGap || a.HasGap
}
