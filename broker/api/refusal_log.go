package api

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// maxRefusalLines is how many partitions are logged one by one for a single request.
const maxRefusalLines = 10

// refusalLog logs why this broker cannot do what the controller has requested for a partition. The
// operator could not see the reason otherwise: the controller gets only an error code, and clients just wait for a leader.
// A partition is not logged again until its error code changes, or a request for it has succeeded. refusalLog is safe for
// concurrent use.
type refusalLog struct {
	log *slog.Logger

	mu     sync.Mutex
	logged map[protocol.TopicPartition]int16 // the error code that was logged last for each partition
}

// logErrors logs the errors of one request. errs[i] is the error of partition(i).
func (r *refusalLog) logErrors(request string, partition func(i int) protocol.TopicPartition, errs []error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lines, more := 0, 0
	for i, err := range errs {
		tp := partition(i)
		if err == nil {
			delete(r.logged, tp)
			continue
		}
		if errors.Is(err, kerr.StaleControllerEpoch) {
			continue // the replica already has this leader epoch or a newer one, so nobody waits for the change
		}
		if errors.Is(err, kerr.LeaderNotAvailable) || errors.Is(err, replica.ErrDeclined) {
			// This replica is still becoming the leader, or has declined because another one has more records. The election logs that.
			continue
		}
		code := kerr.UnknownServerError.Code
		if known, ok := errors.AsType[*kerr.Error](err); ok {
			code = known.Code
		}
		if r.logged[tp] == code {
			continue
		}
		if r.logged == nil {
			r.logged = map[protocol.TopicPartition]int16{}
		}
		r.logged[tp] = code
		lines++
		if lines > maxRefusalLines {
			more++
			continue
		}
		args := []any{"request", request, "partition", tp.String(), "err", err}
		if errors.Is(err, kerr.InconsistentTopicID) && !errors.Is(err, replica.ErrOtherTopic) { // that error has its own advice
			args = append(args, "what to do", "The directory is that of an earlier topic of this name. "+diagnose.EarlierTopicAdvice)
		}
		r.log.Error("this broker cannot lead, follow or stop a partition as the controller has requested", args...)
	}
	if more > 0 {
		r.log.Error("this broker cannot do what the controller has requested for further partitions, which are not logged one by one",
			"request", request, "number", more)
	}
}
