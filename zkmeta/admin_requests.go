package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Requests reads what tools and brokers ask of the controller through ZooKeeper. The controller changes or deletes a request with
// [Fenced].
type Requests struct{ tree }

// Reassignment reads the partition reassignment that a tool before Kafka 2.4 has requested.
// ok is false if there is none, and after an error. w fires when the request is created, changed or deleted. If
// the request cannot be parsed, the error is a *MalformedError. The controller then deletes the request, as Kafka's does.
func (s *Requests) Reassignment(ctx context.Context, w *session.Watch) (targets map[protocol.TopicPartition][]int32, ok bool, err error) {
	const noneKnown = 0
	targets, _, ok, err = s.ChangedReassignment(ctx, noneKnown, w)
	return targets, ok, err
}

// ChangedReassignment is like Reassignment, but does not decode a request that the caller knows already. knownZxid is the zxid of
// that request. If the node has not been written since, unchanged is set, and targets is nil.
func (s *Requests) ChangedReassignment(ctx context.Context, knownZxid int64,
	w *session.Watch,
) (targets map[protocol.TopicPartition][]int32, unchanged, ok bool, err error) {
	r, ok, err := s.getOrWatch(ctx, ReassignPartitionsPath, w)
	if err != nil {
		return nil, false, false, err
	}
	if !ok {
		return nil, false, false, nil
	}
	unchanged = r.Stat.Mzxid == knownZxid
	if !unchanged {
		targets, err = DecodeReassignment(r.Data)
	}
	ok = err == nil
	return targets, unchanged, ok, err
}

// SetReassignment writes, as the controller, the reassignments that are not finished yet.
// If there are none, it deletes the node. It returns the zxid of the write, for ChangedReassignment.
func (f *Fenced) SetReassignment(ctx context.Context, targets map[protocol.TopicPartition][]int32) (written int64, err error) {
	if len(targets) == 0 {
		err = f.deleteAll(ctx, []string{ReassignPartitionsPath})
	} else {
		written, err = f.writeReassignment(ctx, targets)
	}
	if err != nil && !errors.Is(err, session.ErrNoNode) { // ErrNoNode means that somebody has withdrawn the request
		return 0, fmt.Errorf("write the remaining reassignments: %w", err)
	}
	return written, nil
}

func (f *Fenced) writeReassignment(ctx context.Context, targets map[protocol.TopicPartition][]int32) (written int64, err error) {
	data, err := EncodeReassignment(targets)
	if err != nil {
		return 0, err
	}
	r, err := f.writeOne(ctx, session.Set(ReassignPartitionsPath, data, session.AnyVersion))
	return r.Stat.Mzxid, err
}

// PreferredElection reads the partitions for which a tool before Kafka 2.4 has requested a
// preferred leader election. ok is false if there is no request, and after an error. w fires when the request
// is created, changed or deleted.
func (s *Requests) PreferredElection(ctx context.Context, w *session.Watch) (partitions []protocol.TopicPartition, ok bool, err error) {
	r, ok, err := s.getOrWatch(ctx, PreferredElectionPath, w)
	if err != nil {
		return nil, false, err
	}
	if !ok {
		return nil, false, nil
	}
	partitions, err = DecodePreferredElection(r.Data)
	return partitions, err == nil, err
}

// DeletePreferredElection deletes the request, as the controller.
func (f *Fenced) DeletePreferredElection(ctx context.Context) error {
	if err := f.deleteAll(ctx, []string{PreferredElectionPath}); err != nil {
		return fmt.Errorf("delete the preferred election: %w", err)
	}
	return nil
}
