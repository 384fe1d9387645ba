package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// errorCodes converts errors to Kafka's error codes. No other code does this conversion. Errors without a code become
// UNKNOWN_SERVER_ERROR. They are logged here, because the client gets no details.
type errorCodes struct {
	log *slog.Logger
}

// of returns the code of err, or 0 if it is nil.
func (c errorCodes) of(err error) int16 {
	if err == nil {
		return 0
	}
	var known *kerr.Error // errors.As moves this variable to the heap, so it is declared only after the check for nil
	switch {
	case errors.As(err, &known):
		return known.Code
	case errors.Is(err, context.DeadlineExceeded):
		return kerr.RequestTimedOut.Code
	case errors.Is(err, context.Canceled), errors.Is(err, peer.ErrStopped):
		return kerr.BrokerNotAvailable.Code // both mean that this broker is stopping; the code makes the client look for another one
	}
	c.log.Error("request failed", "err", err)
	return kerr.UnknownServerError.Code
}

// withMessage returns the error code, and the message for the client. The message is nil if it
// would only repeat the code.
func (c errorCodes) withMessage(err error) (int16, *string) {
	return c.of(err), message(err)
}

// withDescription is like withMessage, for responses in which Kafka always sends a message. If the error has no details, the
// message is the description of its code.
func (c errorCodes) withDescription(err error) (int16, *string) {
	code, text := c.withMessage(err)
	known, ok := kerr.ErrorForCode(code).(*kerr.Error)
	if ok && text == nil {
		text = &known.Description
	}
	return code, text
}

// withEmptyMessageOnSuccess is like withMessage, but returns "" instead of nil if err is nil. Kafka does so in some responses.
func (c errorCodes) withEmptyMessageOnSuccess(err error) (int16, *string) {
	if err == nil {
		return 0, stringPtr("")
	}
	return c.withMessage(err)
}

// message returns the details of an error: its text without that of the Kafka error which it wraps. It returns nil if
// there are no details. For example, "topic x is gone: UNKNOWN_TOPIC_OR_PARTITION: ..." has the details "topic x is gone".
func message(err error) *string {
	var known *kerr.Error
	if !errors.As(err, &known) {
		return nil
	}
	details, cut := strings.CutSuffix(err.Error(), known.Error())
	if cut {
		details = strings.TrimSuffix(details, ": ")
	}
	if details == "" {
		return nil
	}
	return new(text.Truncate(details, maxMessageBytes))
}

// maxMessageBytes keeps a message within the protocol's limit for a string. It may quote a client's name that has all of that size.
const maxMessageBytes = 32_000

// errorAsInKafka wraps err in an error that has Kafka's default message for the code. For a few codes, that message differs from
// the description in package kerr.
func errorAsInKafka(err *kerr.Error) error { return apierror.New(err, "%s", errorText(err.Code)) }

func stringPtr(s string) *string { return &s }

// olderFenced replaces PRODUCER_FENCED by INVALID_PRODUCER_EPOCH, for versions that do not know the first code.
func olderFenced(code int16) int16 {
	if code == kerr.ProducerFenced.Code {
		return kerr.InvalidProducerEpoch.Code
	}
	return code
}

// transactionCode returns the error code for a version of AddPartitionsToTxn, AddOffsetsToTxn or
// EndTxn.
func (c errorCodes) transactionCode(version int16, err error) int16 {
	code := c.of(err)
	if version < 2 { // PRODUCER_FENCED came with version 2 of these requests
		code = olderFenced(code)
	}
	return code
}

// malformed is Kafka's message for an invalid request.
const malformed = "This most likely occurs because of a request being malformed by the client library " +
	"or the message was sent to an incompatible broker. See the broker logs for more details."

func invalidRequest(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kerr.InvalidRequest)
}
