package producerstate

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The first producer of an id is forgotten. The markers of the second one still fence its old epochs and coordinators.
func TestForgetBeforeKeepsLaterEpochs(t *testing.T) {
	const id, switched = 5, 1
	data := func(epoch int16) record.Batch {
		builder := record.NewBuilder().SetProducer(id, epoch, 0).SetTransactional(true)
		builder.Append(1, nil, nil)
		b, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	marker := func(epoch int16, coordinator int32) record.Batch {
		return record.EndTxnMarker(id, epoch, coordinator, false, 1)
	}
	s := New(time.Hour)
	follow := func(b record.Batch) {
		b.SetBaseOffset(s.EndOffset())
		s.Append(b)
	}
	expect := func(what string, b record.Batch, want error) {
		t.Helper()
		s.ForgetBefore(id, switched)
		if dup, err := s.Check(b, record.Client); dup != nil || !errors.Is(err, want) {
			t.Errorf("%s: got %v and %v, want %v", what, dup, err, want)
		}
	}
	follow(data(7))
	s.ForgetBefore(id, switched)
	if _, open := s.OpenSince(); !open || s.Len() != 1 {
		t.Fatal("an open transaction is forgotten")
	}
	follow(marker(7, 9)) // the switch aborts it
	follow(data(2))
	expect("the first marker", marker(2, 3), nil)
	follow(marker(3, 3))
	expect("an old epoch", data(2), kerr.InvalidProducerEpoch)
	follow(data(3))
	expect("an old coordinator", marker(3, 2), kerr.TransactionCoordinatorFenced)

	follow(marker(3, 3))
	stored, err := Decode(s.Encode())
	if err != nil {
		t.Fatal(err)
	}
	s.Load(stored, s.EndOffset(), 1)
	expect("an old coordinator after a snapshot", marker(3, 2), kerr.TransactionCoordinatorFenced)

	s.Reset(switched)
	follow(marker(7, 9)) // retention has deleted the transaction that the switch has aborted
	expect("a batch after a lone marker", data(0), nil)
}
