package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// PartitionEntry is the state of one partition, with its version.
type PartitionEntry struct {
	protocol.TopicPartition
	State PartitionState
	// ZkVersion is the partition epoch: the data version of the state's node.
	ZkVersion int32
	// Mzxid is the id of the ZooKeeper transaction that wrote the state. A broker epoch is such an id too, so a broker
	// with a greater epoch has registered after that write. Mzxid is set only if the state was read from ZooKeeper.
	Mzxid int64
	// Err is set in results only.
	//
	// After a read, Err is a *MalformedError, or wraps kerr.UnknownTopicOrPartition if there is no state. State is then not valid.
	//
	// After a write, Err wraps one of these:
	//   - session.ErrBadVersion (or ErrNodeExists, when creating) if another state is stored. State and ZkVersion
	//     are then the stored ones.
	//   - session.ErrNoNode or kerr.UnknownTopicOrPartition if the partition does not exist.
	//   - Another error if the new state is not valid, or the stored state cannot be read.
	Err error
}

// PartitionStates reads the states of partitions, pipelined. Results are in the order of
// partitions.
func (s *Topics) PartitionStates(ctx context.Context, partitions []protocol.TopicPartition) ([]PartitionEntry, error) {
	paths := make([]string, len(partitions))
	for i, tp := range partitions {
		paths[i] = PartitionStatePath(tp)
	}
	entries := make([]PartitionEntry, len(partitions))
	for i, r := range s.getAll(ctx, paths, nil) {
		e := &entries[i]
		e.TopicPartition = partitions[i]
		switch {
		case errors.Is(r.Err, session.ErrNoNode):
			e.Err = fmt.Errorf("state of partition %v: %w", partitions[i], kerr.UnknownTopicOrPartition)
		case r.Err != nil:
			return nil, fmt.Errorf("read the state of partition %v: %w", partitions[i], r.Err)
		default:
			e.State, e.Err = DecodePartitionState(partitions[i], r.Data)
			e.ZkVersion = r.Stat.Version
			e.Mzxid = r.Stat.Mzxid
		}
	}
	return entries, nil
}

// CreatePartitionStates creates the nodes of new partitions, as the controller. A state's path is
// /brokers/topics/T/partitions/P/state, so it creates "partitions" first, then P, and then "state". All these writes are sent
// without waiting, and ZooKeeper does them in order. Results are in the order of entries. The error is ErrNotController, or the end
// of the session or of ctx.
func (f *Fenced) CreatePartitionStates(ctx context.Context, entries []PartitionEntry) ([]PartitionEntry, error) {
	var parents [][]session.Op // the writes that create the parents of the states; each inner slice becomes one multi
	var partitions []session.Op
	seen := map[string]bool{}
	for _, e := range entries {
		if !seen[e.Topic] {
			seen[e.Topic] = true
			// The topic's "partitions" node gets a multi of its own, because it may exist, which would fail the whole multi.
			parents = append(parents, []session.Op{session.Create(TopicPartitionsPath(e.Topic), nil, session.Persistent)})
		}
		partitions = append(partitions, session.Create(PartitionPath(e.TopicPartition), nil, session.Persistent))
	}
	parents = append(parents, f.groups(partitions)...)
	// The results of the parents are ignored. An existing parent is fine, and a missing one makes the creation of its state fail.
	results, err := f.writeStates(ctx, parents, entries, func(e PartitionEntry, data []byte) session.Op {
		return session.Create(PartitionStatePath(e.TopicPartition), data, session.Persistent)
	})
	if err != nil {
		return nil, fmt.Errorf("create partition states: %w", err)
	}
	return results, nil
}

// UpdatePartitionStates writes states, as the controller. Each write requires that the node
// still has ZkVersion. Results are in the order of entries, with the new versions. The
// error is ErrNotController, or the end of the session or of ctx.
//
// If the response to a write is lost, the stored state is read, and the write counts as done if that equals the wanted state.
// No other controller can have written an equal state, because the state contains the controller epoch.
func (f *Fenced) UpdatePartitionStates(ctx context.Context, entries []PartitionEntry) ([]PartitionEntry, error) {
	results, err := f.writeStates(ctx, nil, entries, func(e PartitionEntry, data []byte) session.Op {
		return session.Set(PartitionStatePath(e.TopicPartition), data, e.ZkVersion)
	})
	if err != nil {
		return nil, fmt.Errorf("update partition states: %w", err)
	}
	return results, nil
}

// writeStates writes each state with the operation that makeOp builds. parents has multis to send before
// the states. Each state must have this controller's epoch. If a write is rejected because the node exists or has another version,
// resolveRejected finds out whether the wanted state is stored nevertheless.
func (f *Fenced) writeStates(ctx context.Context, parents [][]session.Op, entries []PartitionEntry,
	makeOp func(PartitionEntry, []byte) session.Op,
) ([]PartitionEntry, error) {
	results := make([]PartitionEntry, len(entries))
	var ops []session.Op
	var sent []*PartitionEntry // the result for each of ops
	for i, e := range entries {
		if e.State.ControllerEpoch != f.claim.Epoch {
			return nil, fmt.Errorf("partition %v: state of controller epoch %d written in epoch %d",
				e.TopicPartition, e.State.ControllerEpoch, f.claim.Epoch)
		}
		results[i] = PartitionEntry{TopicPartition: e.TopicPartition, State: e.State}
		data, err := e.State.Encode()
		if err != nil {
			// The state may be based on invalid data in ZooKeeper. That must not fail the
			// other partitions.
			results[i].Err = fmt.Errorf("partition %v: %w", e.TopicPartition, err)
			continue
		}
		ops = append(ops, makeOp(e, data))
		sent = append(sent, &results[i])
	}
	written, err := f.writeGroups(ctx, append(parents, f.groups(ops)...))
	if err != nil {
		return nil, err
	}
	written = written[len(written)-len(ops):] // keep only the results of the states
	var rejected []*PartitionEntry
	for i, r := range written {
		result := sent[i]
		result.Err = r.Err
		switch {
		case r.Err == nil:
			result.ZkVersion = r.Stat.Version // 0 after a create, which has no Stat in a multi
		case errors.Is(r.Err, session.ErrBadVersion), errors.Is(r.Err, session.ErrNodeExists):
			rejected = append(rejected, result)
		}
	}
	if len(rejected) == 0 {
		return results, nil
	}
	return results, f.resolveRejected(ctx, rejected)
}

// resolveRejected reads the states whose write was rejected, and updates their results. These come with the wanted states.
//
// After a lost connection a write is sent again, and is rejected if the first attempt has succeeded. The stored state then
// equals the wanted one, and the result's error is cleared. Otherwise the result keeps its error, and gets the stored state.
func (f *Fenced) resolveRejected(ctx context.Context, rejected []*PartitionEntry) error {
	partitions := make([]protocol.TopicPartition, len(rejected))
	for i, result := range rejected {
		partitions[i] = result.TopicPartition
	}
	stored, err := f.topics.PartitionStates(ctx, partitions)
	if err != nil {
		return err
	}
	for i, result := range rejected {
		switch s := stored[i]; {
		case s.Err != nil:
			result.Err = fmt.Errorf("read the stored state: %w", s.Err)
		case s.State.ControllerEpoch > f.claim.Epoch:
			return fmt.Errorf("partition %v was written in epoch %d: %w", s.TopicPartition, s.State.ControllerEpoch, ErrNotController)
		case s.State.Equal(result.State):
			*result = s
		default:
			result.State = s.State
			result.ZkVersion = s.ZkVersion
		}
	}
	return nil
}
