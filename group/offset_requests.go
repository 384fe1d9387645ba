package group

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// CommitOffsets handles an OffsetCommit or TxnOffsetCommit request. It sets the Err of each offset,
// and then calls done. An offset without an error is in the log, and has as many acknowledgements as
// offsets.commit.required.acks requires. The caller must have checked that the partitions exist.
//
// The errors are:
//   - those of [Coordinator.Heartbeat], except that an empty group id is invalid only in a transaction;
//   - kerr.CoordinatorLoadInProgress;
//   - OffsetMetadataTooLarge, for single offsets;
//   - StaleMemberEpoch and UnsupportedVersion, for the consumer protocol;
//   - GroupIDNotFound, for a share group;
//   - RequestTimedOut, InvalidCommitOffsetSize, and other errors of the log.
//
// After RequestTimedOut and CoordinatorNotAvailable the offsets may be in the log nevertheless.
func (c *Coordinator) CommitOffsets(r *Commit, done func()) {
	r.done = done
	e, err := c.getForCommit(r)
	if err != nil {
		r.fail(err)
		done()
		return
	}
	var fx effects
	g, now := e.Begin()
	g.commit(now, r, &fx)
	e.End(&fx)
}

// getForCommit finds the group of a commit. It creates a missing group in two cases: if the client is not a member (r.Generation is
// negative), and if the commit is part of a transaction (r.Producer is set).
func (c *Coordinator) getForCommit(r *Commit) (*groupEntry, error) {
	if err := checkNameLength(r.Group); err != nil {
		return nil, err
	}
	if r.Group == "" && r.Producer != nil { // outside of transactions, "" is a valid group id
		return nil, kerr.InvalidGroupID
	}
	if r.Generation < 0 || r.Producer != nil {
		return c.groups.GetOrCreate(r.Group)
	}
	// If the group is missing, the member gets ILLEGAL_GENERATION, which makes it rejoin. Kafka 4 sends GROUP_ID_NOT_FOUND from
	// version 9 on, but classic consumers do not rejoin after that error.
	return c.getOrError(r.Group, errIllegalGeneration)
}

// CheckMetadata returns kerr.OffsetMetadataTooLarge for metadata that CommitOffsets would refuse.
// It is used for offsets that are stored in ZooKeeper.
func (c *Coordinator) CheckMetadata(metadata string) error { return c.settings.checkMetadata(metadata) }

// CommittedOffset is the committed offset of a partition.
type CommittedOffset struct {
	protocol.TopicPartition
	OffsetValue
	// Unstable says that another commit of the partition is under way. A client that requires
	// stable offsets must get kerr.UnstableOffsetCommit instead of the offset (KIP-447).
	Unstable bool
}

// noOffset stands for a partition without a committed offset.
var noOffset = OffsetValue{Offset: -1, LeaderEpoch: -1, ExpireMS: NoExpiry}

// CheckFetch checks the member that sends an OffsetFetch request. Only consumer groups and streams groups check anything.
// Errors are those of FetchOffsets, and kerr.UnknownMemberID, StaleMemberEpoch and IllegalGeneration.
func (c *Coordinator) CheckFetch(group string, memberID *string, epoch int32) error {
	if memberID == nil && epoch < 0 { // the sender does not claim to be a member
		return nil
	}
	e, err := c.groups.Get(group)
	if e == nil {
		return err // nil if the group does not exist: there is no member to check then
	}
	g := e.Lock()
	defer e.Unlock()
	if m, ok := g.membership.(reconcilingMembership); ok { // a consumer group or a streams group
		return m.checkFetch(memberID, epoch)
	}
	return nil
}

// FetchOffsets appends the committed offsets of partitions to dst, −1 for a partition without
// one. Call ConfirmLeader first: if another broker has become the coordinator, the offsets here may be outdated. Errors are
// kerr.CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator.
func (c *Coordinator) FetchOffsets(dst []CommittedOffset, group string, partitions []protocol.TopicPartition) ([]CommittedOffset, error) {
	e, err := c.groups.Get(group)
	if err != nil {
		return dst, err
	}
	if e == nil {
		for _, tp := range partitions {
			dst = append(dst, CommittedOffset{TopicPartition: tp, OffsetValue: noOffset})
		}
		return dst, nil
	}
	g := e.Lock()
	defer e.Unlock()
	if g.resigned { // the group has moved since Get; a response without offsets would make the consumer reset its position
		return dst, errNotCoordinator
	}
	for _, tp := range partitions {
		o := CommittedOffset{TopicPartition: tp, OffsetValue: noOffset, Unstable: g.offsets.unstable(tp)}
		if stored, ok := g.offsets.committed.get(tp); ok && !g.dead { // a deleted group has no offsets
			o.OffsetValue = stored.OffsetValue
		}
		dst = append(dst, o)
	}
	return dst, nil
}

// FetchAllOffsets appends all committed offsets of a group to dst, in no order. Errors are those
// of FetchOffsets.
func (c *Coordinator) FetchAllOffsets(dst []CommittedOffset, group string) ([]CommittedOffset, error) {
	e, err := c.groups.Get(group)
	if err != nil {
		return dst, err
	}
	if e == nil {
		return dst, nil
	}
	g := e.Lock()
	defer e.Unlock()
	if g.resigned { // the group has moved since Get
		return dst, errNotCoordinator
	}
	return g.appendOffsets(dst), nil
}

func (g *group) appendOffsets(dst []CommittedOffset) []CommittedOffset {
	if g.dead {
		return dst
	}
	for tp, o := range g.offsets.committed.all() {
		dst = append(dst, CommittedOffset{TopicPartition: tp, OffsetValue: o.OffsetValue, Unstable: g.offsets.unstable(tp)})
	}
	return dst
}
