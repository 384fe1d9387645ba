package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// remoteStarter lets a follower skip the records that its leader has only in tiered storage. It takes the leader epochs and the
// producers' state from a remote segment, and restarts the follower's log at that segment's end. It is safe for concurrent use.
type remoteStarter struct {
	broker int32
	peers  Peers
	read   RemoteStart   // nil without tiered storage
	slots  *budget.Slots // a semaphore for maxRemoteStarts attempts
	logger *slog.Logger
}

func newRemoteStarter(cfg Config) *remoteStarter {
	return &remoteStarter{
		broker: cfg.BrokerID,
		peers:  cfg.Peers,
		read:   cfg.RemoteStart,
		slots:  budget.NewSlots(maxRemoteStarts),
		logger: cfg.Logger,
	}
}

// A RemoteStart function finds the remote segment that has the record at offset in this leader epoch. It returns the offset
// after the segment, and the segment's leader epochs and producer snapshot. It may be slow.
type RemoteStart func(ctx context.Context, p remote.Partition, epoch int32, offset int64) (next int64, epochs, snapshot []byte, err error)

// remoteState is the result of a RemoteStart.
type remoteState struct {
	next             int64
	epochs, snapshot []byte
}

// run lets the log of a follower in role r continue after the leader's remote records. It changes the log only if r is still
// the current role.
func (s *remoteStarter) run(ctx context.Context, p *Partition, r *role) error {
	if s.read == nil {
		return errors.New("this broker has tiered storage off: give it the leader's settings for remote storage")
	}
	if err := s.slots.Acquire(ctx); err != nil {
		return err
	}
	defer s.slots.Release()
	ctx, cancel := context.WithTimeout(ctx, remoteStartTimeout)
	defer cancel()
	leader := leaderQueries{peers: s.peers, broker: s.broker, tp: p.tp, role: r}
	state, err := s.find(ctx, leader)
	if err != nil {
		return err
	}
	leaderStart, _, err := leader.offset(ctx, Earliest)
	if err != nil {
		return err
	}
	err = p.replicator.inRoleThenNotify(r, func(log *commitlog.Log) error {
		if end := log.EndOffset(); state.next <= end {
			return fmt.Errorf("the remote segment ends before offset %d, and the log already ends at %d", state.next, end)
		}
		// This empties the local log, which then continues at state.next.
		return log.StartAt(state.next, min(leaderStart, state.next), state.epochs, state.snapshot)
	})
	if err == nil {
		s.logger.Info("a replica continues after the records in remote storage",
			"partition", p.tp.String(), "start", leaderStart, "localStart", state.next)
	}
	return err
}

// errForeignEnd means that a remote segment ends with records that an unclean election has removed. stateAfter puts the segment's
// description in front of the text.
var errForeignEnd = errors.New("the leader does not have its last records; " +
	"the replica waits until the leader has copied a segment of its own")

// find returns the state at the end of the remote segment that has the last record before the leader's local log.
//
// That can fail for two known reasons:
//
//   - The segment ends with records that the leader lacks (errForeignEnd).
//   - The segment is not found under the epoch that the leader names. That can happen if compaction has removed its last records,
//     because the leader and the broker that uploaded the segment may then disagree on the epoch of the removed records.
//
// If the segment cannot be used, for these or other reasons, find tries the leader's last remote segment, if that reaches further.
func (s *remoteStarter) find(ctx context.Context, leader leaderQueries) (remoteState, error) {
	offset, epoch, err := leader.beforeLocalStart(ctx)
	if err != nil {
		return remoteState{}, err
	}
	state, err := s.stateAfter(ctx, leader, epoch, offset)
	if err == nil {
		return state, nil
	}
	lastUploaded, lastUploadedEpoch, askErr := leader.offset(ctx, LatestTiered)
	if askErr != nil || lastUploaded <= offset {
		return remoteState{}, errors.Join(err, askErr)
	}
	return s.stateAfter(ctx, leader, lastUploadedEpoch, lastUploaded)
}

// stateAfter reads the state at the end of the remote segment that has this offset in this epoch. It makes sure that
// the leader has the segment's last record, too.
func (s *remoteStarter) stateAfter(ctx context.Context, leader leaderQueries, epoch int32, offset int64) (state remoteState, err error) {
	failed := func(err error) (remoteState, error) {
		return remoteState{}, fmt.Errorf("the remote segment with offset %d of leader epoch %d: %w", offset, epoch, err)
	}
	p := remote.Partition{TopicPartition: leader.tp, TopicID: leader.role.log.Metadata.TopicID()}
	state.next, state.epochs, state.snapshot, err = s.read(ctx, p, epoch, offset)
	if err != nil {
		return failed(err)
	}
	epochs, err := commitlog.ParseEpochs(state.epochs)
	if err != nil {
		return failed(err)
	}
	lineage := remote.Lineage{Epochs: epochs, End: state.next}
	if found, _ := lineage.EpochAt(offset); found != epoch {
		return failed(fmt.Errorf("its list of leader epochs has epoch %d there", found))
	}
	// The leader has the segment's last record if it knows that record's epoch, and that epoch reaches state.next in the leader's log.
	lastEpoch, _ := lineage.EpochAt(state.next - 1)
	end, err := leader.epochEnd(ctx, lastEpoch)
	if err != nil {
		return remoteState{}, err
	}
	if end.Epoch != lastEpoch || end.EndOffset < state.next {
		return failed(errForeignEnd)
	}
	return state, nil
}
