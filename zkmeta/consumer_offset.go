package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Before __consumer_offsets existed, groups stored their offsets in ZooKeeper. Groups that
// commit with OffsetCommit version 0 still do. These nodes are never deleted.

// ConsumerOffsetPath returns the node with a group's committed offset for a partition, in
// decimal. As in Kafka, the group's name is not encoded: a slash in it adds a level, and a
// name that is not allowed in a path makes every operation fail.
func ConsumerOffsetPath(group string, tp protocol.TopicPartition) string {
	return "/consumers/" + group + "/offsets/" + tp.Topic + "/" + strconv.Itoa(int(tp.Partition))
}

// ConsumerOffset is an offset that is stored in ZooKeeper, or is to be stored.
type ConsumerOffset struct {
	protocol.TopicPartition
	Offset int64 // -1 is a valid committed value
	Exists bool  // set by ConsumerOffsets: an offset is committed
	Err    error // set by ConsumerOffsets and SetConsumerOffsets; a *MalformedError if the node cannot be read
}

// maxPipelinedOffsets is how many offsets are read or written at a time. A client may
// request 250,000. Each takes about 1 KiB while it waits, and delays the broker's other
// requests to ZooKeeper.
const maxPipelinedOffsets = 1000

// Offsets reads and writes the offsets that groups keep in ZooKeeper.
type Offsets struct{ tree }

// ConsumerOffsets reads a group's committed offsets, pipelined. It sets Offset, Exists and
// Err of each element of list.
func (s *Offsets) ConsumerOffsets(ctx context.Context, group string, list []ConsumerOffset) {
	for chunk := range slices.Chunk(list, maxPipelinedOffsets) {
		s.consumerOffsets(ctx, group, chunk)
	}
}

func (s *Offsets) consumerOffsets(ctx context.Context, group string, list []ConsumerOffset) {
	paths := make([]string, len(list))
	for i := range list {
		paths[i] = ConsumerOffsetPath(group, list[i].TopicPartition)
	}
	results := s.getAll(ctx, paths, nil)
	for i, r := range results {
		o := &list[i]
		o.Offset = 0
		o.Exists = false
		o.Err = nil
		switch {
		case errors.Is(r.Err, session.ErrNoNode):
		case r.Err != nil:
			o.Err = fmt.Errorf("read an offset of group %s: %w", group, r.Err)
		case r.Data == nil: // a node without data has no offset either
		default:
			o.Offset, o.Err = decodeConsumerOffset(paths[i], r.Data)
			o.Exists = o.Err == nil
		}
	}
}

func decodeConsumerOffset(path string, data []byte) (int64, error) {
	offset, err := strconv.ParseInt(string(data), 10, 64)
	if err != nil {
		return 0, malformed(path, data, err)
	}
	return offset, nil
}

// SetConsumerOffsets writes offsets of a group, pipelined, and sets the Err of each. If
// list contains a partition twice, the last offset is stored.
func (s *Offsets) SetConsumerOffsets(ctx context.Context, group string, list []ConsumerOffset) {
	for chunk := range slices.Chunk(list, maxPipelinedOffsets) {
		s.setConsumerOffsets(ctx, group, chunk)
	}
}

func (s *Offsets) setConsumerOffsets(ctx context.Context, group string, list []ConsumerOffset) {
	ops := make([]session.Op, len(list))
	for i := range list {
		ops[i] = setConsumerOffset(group, &list[i])
	}
	for i, r := range s.zk.Do(ctx, s.session, ops...) {
		o := &list[i]
		o.Err = r.Err
		if errors.Is(r.Err, session.ErrNoNode) {
			o.Err = s.createConsumerOffset(ctx, group, o)
		}
		if o.Err != nil {
			o.Err = fmt.Errorf("write an offset of group %s: %w", group, o.Err)
		}
	}
}

func setConsumerOffset(group string, o *ConsumerOffset) session.Op {
	return session.Set(ConsumerOffsetPath(group, o.TopicPartition), strconv.AppendInt(nil, o.Offset, 10), session.AnyVersion)
}

// createConsumerOffset creates the node of an offset with its parents. If the node has appeared meanwhile, it overwrites it.
func (s *Offsets) createConsumerOffset(ctx context.Context, group string, o *ConsumerOffset) error {
	err := s.createRecursive(ctx, ConsumerOffsetPath(group, o.TopicPartition), strconv.AppendInt(nil, o.Offset, 10))
	if errors.Is(err, session.ErrNodeExists) {
		_, err = s.doOne(ctx, setConsumerOffset(group, o))
	}
	return err
}
