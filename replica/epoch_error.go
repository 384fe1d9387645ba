package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// epochError refuses a request because of its leader epoch. A fail-over causes several for each
// partition, and most callers need only the code. So the text is formatted on demand.
type epochError struct {
	tp                 protocol.TopicPartition
	requested, current int32
	code               *kerr.Error
}

func (e *epochError) Error() string {
	return fmt.Sprintf("%v: the request has leader epoch %d, the partition has %d: %v", e.tp, e.requested, e.current, e.code)
}

func (e *epochError) Unwrap() error { return e.code }
