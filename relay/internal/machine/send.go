package machine

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Send asks the caller to produce a batch with acks=all. There is at most one Send for each target at
// a time.
type Send struct {
	Target protocol.TopicPartition
	// Batch belongs to the caller. It is nil if this broker does not know the target. Then the caller
	// finds out whether the target exists, and reports the answer as an [Outcome]: NoTopic, NoPartition or Retry.
	Batch record.Batch
	// Retry is true if the last attempt has failed. The caller then uses a separate connection, so that a target that keeps
	// failing does not delay the other targets.
	Retry bool
	// Oversize allows the batch to exceed max.message.bytes of the target. It is set for a batch with a single record that could go
	// nowhere else if it were refused. That is a record for the failed topic, or a check.
	Oversize bool
	// Also has more targets for the same records. Each of them needs a Result of its own.
	Also []Recipient
}

// Recipient is one of several targets that get the same batch, each with its own producer fields.
type Recipient struct {
	Target     protocol.TopicPartition
	ProducerID int64
	Epoch      int16
	Sequence   int32
}

// Apart returns a Send for only one recipient, with its own copy of the batch.
func (s *Send) Apart(to Recipient) Send {
	batch := record.Batch(append(newBuffer(len(s.Batch)), s.Batch...))
	batch.ReplaceProducer(to.ProducerID, to.Epoch, to.Sequence)
	return Send{Target: to.Target, Batch: batch, Retry: s.Retry, Oversize: s.Oversize}
}

// Recipients returns Target and the targets in Also. Batch must not be nil, because it has the producer fields for Target.
func (s *Send) Recipients() []Recipient {
	first := Recipient{
		Target:     s.Target,
		ProducerID: s.Batch.ProducerID(),
		Epoch:      s.Batch.ProducerEpoch(),
		Sequence:   s.Batch.BaseSequence(),
	}
	return append([]Recipient{first}, s.Also...)
}

// Result is the result of a Send.
type Result struct {
	Target  protocol.TopicPartition
	Outcome Outcome
	Offset  int64 // of the first record, if the outcome is Written; −1 if the target has not named it
	Err     error // the reason, unless the outcome is Written
	// Invalid has the indexes of the refused records in ascending order. It is empty if the target has not named them.
	Invalid []int32
}

// Outcome says what became of a batch.
type Outcome uint8

// After all outcomes but Written and Retry it is certain that the target does not have the batch.
const (
	Written     Outcome = iota
	Retry               // the target may have the batch; it must get the same one again
	OutOfOrder          // the target does not accept the sequence number or the epoch
	TooLarge            // the batch is too large
	Refused             // the target refuses some of the records
	NoTopic             // the topic does not exist, or is of a kind that cannot be a target, such as a relay topic
	NoPartition         // the topic was created again with fewer partitions
)
