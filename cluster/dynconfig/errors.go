package dynconfig

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ClientError translates the error of writing a configuration to one of Kafka's errors, if the client
// can do something about it. It returns other errors as they are.
func ClientError(err error) error {
	if tooLarge, ok := errors.AsType[*session.TooLargeError](err); ok {
		return apierror.New(kerr.InvalidConfig, "The configuration does not fit into one znode: %v.", tooLarge)
	}
	if errors.Is(err, zkmeta.ErrNoController) {
		return apierror.New(kerr.NotController, "The cluster has no controller at the moment.")
	}
	return err
}
