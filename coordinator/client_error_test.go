package coordinator

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestClientError(t *testing.T) {
	tooLarge := errors.New("too large")
	for err, want := range map[error]error{
		nil:                               nil,
		kerr.UnknownTopicOrPartition:      kerr.CoordinatorNotAvailable,
		kerr.NotEnoughReplicas:            kerr.CoordinatorNotAvailable,
		kerr.NotEnoughReplicasAfterAppend: kerr.CoordinatorNotAvailable,
		kerr.NotLeaderForPartition:        kerr.NotCoordinator,
		kerr.KafkaStorageError:            kerr.NotCoordinator,
		kerr.MessageTooLarge:              tooLarge,
		kerr.RecordListTooLarge:           tooLarge,
		kerr.InvalidFetchSize:             tooLarge,
		kerr.RequestTimedOut:              kerr.RequestTimedOut,
	} {
		if got := ClientError(err, tooLarge); got != want {
			t.Errorf("ClientError(%v) is %v, want %v", err, got, want)
		}
	}
}
