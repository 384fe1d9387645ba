package zkmeta

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
)

// NoLeader is the leader id of a partition without a leader.
const NoLeader int32 = -1

// PartitionState is the content of /brokers/topics/T/partitions/P/state. The node's data
// version is the partition epoch.
type PartitionState struct {
	Leader          int32 // NoLeader if the partition is offline
	LeaderEpoch     int32
	ISR             []int32
	ControllerEpoch int32 // of the controller that wrote the state
	// Recovering is set after an unclean leader election, until the new leader has
	// recovered its log (KIP-704).
	Recovering bool
}

// PartitionPath returns the parent of a partition's state.
func PartitionPath(tp protocol.TopicPartition) string {
	return TopicPartitionsPath(tp.Topic) + "/" + strconv.Itoa(int(tp.Partition))
}

// PartitionStatePath returns the node that holds a partition's leader and in-sync replicas.
func PartitionStatePath(tp protocol.TopicPartition) string { return PartitionPath(tp) + "/state" }

// Encode returns the node's data. As in Kafka, the recovery state is written only while
// recovering.
func (s PartitionState) Encode() ([]byte, error) {
	if s.Leader < NoLeader || s.LeaderEpoch < 0 || s.ControllerEpoch < 0 {
		return nil, fmt.Errorf("partition state: leader %d, leader epoch %d, controller epoch %d are invalid",
			s.Leader, s.LeaderEpoch, s.ControllerEpoch)
	}
	for _, id := range s.ISR {
		if id < 0 {
			return nil, fmt.Errorf("partition state: ISR %v has a negative broker id", s.ISR)
		}
	}
	recovery := 0
	if s.Recovering {
		recovery = 1
	}
	return encodeJSON(struct {
		Version         int     `json:"version"`
		Leader          int32   `json:"leader"`
		LeaderEpoch     int32   `json:"leader_epoch"`
		ISR             []int32 `json:"isr"`
		ControllerEpoch int32   `json:"controller_epoch"`
		Recovery        int     `json:"leader_recovery_state,omitempty"`
	}{1, s.Leader, s.LeaderEpoch, orEmpty(s.ISR), s.ControllerEpoch, recovery})
}

// DecodePartitionState reads the state of tp. The error is a *MalformedError.
func DecodePartitionState(tp protocol.TopicPartition, data []byte) (PartitionState, error) {
	if s, ok := plainPartitionState(data); ok {
		return s, nil
	}
	s, err := decodePartitionState(data)
	if err != nil {
		return PartitionState{}, malformed(PartitionStatePath(tp), data, err)
	}
	return s, nil
}

func decodePartitionState(data []byte) (s PartitionState, err error) {
	o, err := decodeObject(data)
	if err != nil {
		return s, err
	}
	if s.Leader, err = field[int32](o, "leader"); err != nil {
		return s, err
	}
	if s.LeaderEpoch, err = field[int32](o, "leader_epoch"); err != nil {
		return s, err
	}
	if s.ISR, err = o.fieldInt32s("isr"); err != nil {
		return s, err
	}
	if s.ControllerEpoch, err = field[int32](o, "controller_epoch"); err != nil {
		return s, err
	}
	recovery, err := fieldOr[int32](o, "leader_recovery_state", 0)
	if err != nil {
		return s, err
	}
	if recovery != 0 && recovery != 1 {
		return s, fmt.Errorf("unknown leader_recovery_state %d", recovery)
	}
	s.Recovering = recovery == 1
	return s, nil
}

// plainPartitionState decodes a state as brokers write it: with the usual keys in any order, and without
// spaces. A new controller reads all states, and decodePartitionState allocates a kilobyte for each.
func plainPartitionState(data []byte) (s PartitionState, ok bool) {
	rest, ok := bytes.CutPrefix(data, []byte("{"))
	if !ok || !json.Valid(data) {
		return s, false
	}
	var hasLeader, hasLeaderEpoch, hasControllerEpoch bool
	for ok && len(rest) > 0 {
		var key, value []byte
		key, rest, _ = bytes.Cut(rest, []byte(":"))
		end := bytes.IndexAny(rest, ",}")
		if string(key) == `"isr"` {
			end = bytes.IndexByte(rest, ']') + 1
		}
		if end <= 0 || end == len(rest) {
			return s, false
		}
		value, rest = rest[:end], rest[end+1:]
		switch string(key) {
		case `"isr"`:
			s.ISR, ok = plainInt32s(value)
		case `"leader"`:
			s.Leader, ok = plainInt32(value)
			hasLeader = true
		case `"leader_epoch"`:
			s.LeaderEpoch, ok = plainInt32(value)
			hasLeaderEpoch = true
		case `"controller_epoch"`:
			s.ControllerEpoch, ok = plainInt32(value)
			hasControllerEpoch = true
		case `"version"`:
			_, ok = plainInt32(value)
		default:
			ok = false
		}
	}
	return s, ok && hasLeader && hasLeaderEpoch && hasControllerEpoch && s.ISR != nil
}

// Equal reports whether two states are equal, including the order of the ISR.
func (s PartitionState) Equal(o PartitionState) bool {
	if len(s.ISR) != len(o.ISR) {
		return false
	}
	for i := range s.ISR {
		if s.ISR[i] != o.ISR[i] {
			return false
		}
	}
	return s.Leader == o.Leader && s.LeaderEpoch == o.LeaderEpoch &&
		s.ControllerEpoch == o.ControllerEpoch && s.Recovering == o.Recovering
}
