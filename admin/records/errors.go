package records

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// deliveryError is an error that the caller's function deliver has returned.
type deliveryError struct{ error }

func (e *deliveryError) Unwrap() error { return e.error }

// dataError is a batch that cannot be read.
type dataError struct{ error }

func (e *dataError) Unwrap() error { return e.error }

// damageError explains a CORRUPT_MESSAGE of a fetch. offset is unknownOffset for a queue, whose broker chooses the records.
func damageError(topic string, partition int32, offset int64) error {
	place := ""
	if offset != unknownOffset {
		place = fmt.Sprintf(" at offset %d", offset)
	}
	return &dataError{fmt.Errorf("partition %d of topic %s is damaged%s (%s): if no replica is intact, see `%s`",
		partition, topic, place, kerr.CorruptMessage.Message, replicastatus.SkipCommand(topic, partition))}
}

const unknownOffset = -1

// NoLeader returns the error for a partition without a leader.
func NoLeader(topic string, partition int32) error {
	return &explain.Error{Text: fmt.Sprintf("partition %d of topic %s has no leader", partition, topic), Err: kerr.LeaderNotAvailable}
}

// OffsetGoneError means that a span begins after the end of its partition.
type OffsetGoneError struct{ Span }

func (e *OffsetGoneError) Error() string {
	return fmt.Sprintf("partition %d of topic %s has no offset %d any more: it may have been deleted and created again",
		e.Partition, e.Topic, e.Next)
}

// IsLocal reports whether an error comes from the caller's own function or from the data, and not from a request.
func IsLocal(err error) bool {
	return errors.As(err, new(*deliveryError)) || errors.As(err, new(*dataError))
}

func isTemporary(err error) bool {
	if IsLocal(err) {
		return false
	}
	refused, ok := errors.AsType[*kerr.Error](err)
	return !ok || refused.Retriable // an error without a Kafka code, such as a broken connection, counts as temporary
}
