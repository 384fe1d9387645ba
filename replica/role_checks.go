package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// checkReplica returns an error unless this broker hosts the partition, as leader or follower, in the leader epoch that a
// request names (KIP-320). NoEpoch matches every epoch.
func (r *role) checkReplica(tp protocol.TopicPartition, epoch int32) error {
	switch {
	case r.goneErr != nil:
		return r.goneError(tp)
	case epoch != NoEpoch && epoch < r.leaderEpoch:
		return &epochError{tp: tp, requested: epoch, current: r.leaderEpoch, code: kerr.FencedLeaderEpoch}
	case epoch != NoEpoch && epoch > r.leaderEpoch:
		return &epochError{tp: tp, requested: epoch, current: r.leaderEpoch, code: kerr.UnknownLeaderEpoch}
	case r.log == nil:
		return notLeaderError(tp)
	}
	return nil
}

// checkLeader is checkReplica for a request that only the leader can serve.
func (r *role) checkLeader(tp protocol.TopicPartition, epoch int32) error {
	if err := r.checkReplica(tp, epoch); err != nil {
		return err
	}
	if !r.leads() {
		return notLeaderError(tp)
	}
	if r.log.Tier.EndUnknown() {
		return unknownEndError(tp)
	}
	return nil
}

// checkRequest is for requests that say themselves whether they need the leader.
func (r *role) checkRequest(tp protocol.TopicPartition, needLeader bool, epoch int32) error {
	if needLeader {
		return r.checkLeader(tp, epoch)
	}
	return r.checkReplica(tp, epoch)
}

// checkAppendSince returns an error unless this broker is the leader, and has led without interruption since the given epoch.
func (r *role) checkAppendSince(tp protocol.TopicPartition, epoch int32) error {
	if err := r.checkLeader(tp, NoEpoch); err != nil {
		return err
	}
	if !r.hasLedSince(epoch) {
		return fmt.Errorf("append to %v: the leadership that began in epoch %d has ended: %w", tp, epoch, kerr.NotLeaderForPartition)
	}
	return nil
}

// goneError returns the error for a partition that was deleted, or whose log directory has failed. r.goneErr must be set.
func (r *role) goneError(tp protocol.TopicPartition) error {
	return fmt.Errorf("%v: %w", tp, r.goneErr)
}

func notLeaderError(tp protocol.TopicPartition) error {
	return fmt.Errorf("%v is not led by this broker: %w", tp, kerr.NotLeaderForPartition)
}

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
