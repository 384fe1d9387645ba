package explain

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// One error code of Kafka can have several causes, and only the broker's message tells them apart. These errors stand for such
// causes. The errors of [For] and [Code] wrap them, so callers can test for a cause with errors.Is.
var (
	ErrFurtherRight     = errors.New("the change needs a right on another topic")
	ErrNoRelaySupport   = errors.New("the broker does not know the settings of relay topics")
	ErrTieringOff       = errors.New("a broker has no tiered storage")
	ErrLocalRetention   = errors.New("the local retention does not fit the total one")
	ErrTieredCompaction = errors.New("a compacted topic cannot be tiered")
	ErrBeingDeleted     = errors.New("the deletion of a topic with this name has not ended")
)

// causes has, for each cause, the error code and the words in a broker's message that identify it. No other package parses
// such messages.
var causes = []struct {
	code  *kerr.Error
	words string
	cause error
}{
	{kerr.TopicAuthorizationFailed, " needs ", ErrFurtherRight}, // as in "this change needs WRITE on the dead letter topic"
	{kerr.InvalidConfig, "Unknown topic config name: " + relayconfig.Prefix, ErrNoRelaySupport},
	{kerr.InvalidConfig, "functionality is disabled", ErrTieringOff},
	{kerr.InvalidConfig, "local.retention.ms", ErrLocalRetention},
	{kerr.InvalidConfig, "compacted topics", ErrTieredCompaction},
	{kerr.TopicAlreadyExists, "marked for deletion", ErrBeingDeleted},
}

// causeOf returns the cause that a broker's error code and message identify, or nil.
func causeOf(code *kerr.Error, message string) error {
	for _, c := range causes {
		if c.code == code && strings.Contains(message, c.words) {
			return c.cause
		}
	}
	return nil
}
