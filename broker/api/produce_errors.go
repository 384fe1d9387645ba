package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

// This file fills in the response for a partition of a Produce request that has failed. p.req is a cursor over the request, and points
// at that partition.

func (p *produceCall) encodeRefusal(out *producePartition, err error) {
	p.setError(out, err)
	p.response.addPartition(out)
}

// setError sets the error of a partition. After a retriable error, it records that a retry of the batch is expected.
func (p *produceCall) setError(out *producePartition, err error) {
	out.code = p.codes.of(err)
	if kerr.IsRetriable(kerr.ErrorForCode(out.code)) {
		p.retries.add(p.batch())
	}
	if p.firstErr == nil {
		p.firstErr = err
		p.response.response.ErrorCode = out.code // the metrics count the first error of a response
	}
}

// maxDescribed limits how many invalid records a response describes. A description takes dozens of
// bytes, while a compressed record can take less than one byte of the request.
const maxDescribed = 10_000

// addErrorDetails adds details for the client to an error: the current leader, the invalid records, a message, and the log start offset.
func (p *produceCall) addErrorDetails(out *producePartition, tp protocol.TopicPartition, part *replica.Partition, err error) {
	if p.req.version >= firstProduceWithHints && errors.Is(err, kerr.NotLeaderForPartition) {
		out.currentLeader = p.hints.leader(tp, part)
	}
	if invalid, ok := errors.AsType[*record.InvalidRecordError](err); ok {
		out.recordErrors = invalid.RecordErrors[:min(len(invalid.RecordErrors), maxDescribed-p.describedRecords)]
		p.describedRecords += len(out.recordErrors)
		out.message = stringPtr(invalid.Text())
	}
	if errors.Is(err, kerr.PolicyViolation) { // a limit of a relay topic
		out.message = message(err)
	}
	// Return the log start offset only in the cases in which Kafka does.
	if part == nil || !isOneBatch(p.req.records) {
		return
	}
	for _, known := range noLogStart {
		if errors.Is(err, known) {
			return
		}
	}
	if log, err := part.Log(); err == nil {
		out.logStart = log.StartOffset()
	}
}

// noLogStart lists the errors for which Kafka leaves the log start offset out of the response.
var noLogStart = []error{
	kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.MessageTooLarge, kerr.RecordListTooLarge,
	kerr.CorruptMessage, kerr.KafkaStorageError, kerr.UnsupportedCompressionType, kerr.InvalidRequiredAcks, kerr.InvalidTopicException,
}

// isOneBatch reports whether the records are exactly one well-formed batch. Kafka checks this before it looks for the log.
func isOneBatch(records []byte) bool {
	_, rest, err := record.Next(records)
	return err == nil && len(rest) == 0
}
