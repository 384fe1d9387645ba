package zkmeta

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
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

	// Kafka 3.9 ignores the following fields, and drops them when it writes the state.

	// AfterUnclean is set from an unclean election until all replicas are in sync. Until then, replicas outside the ISR may
	// have committed records that the leader lacks.
	AfterUnclean bool
	// EarlierUnclean counts the unclean elections before the last one, since all replicas were in sync.
	EarlierUnclean int32
	// ELR lists the eligible leader replicas (KIP-966): they are outside of the ISR, but have all committed records.
	ELR []int32
	// Departures lists replicas whose brokers have left, each with the first leader epoch of which it has no records.
	Departures []Departure
	// Recovery may be set while Recovering. It tells the new leader how far the records that it lacks can reach. It is immutable.
	Recovery *Recovery
}

// Recovery is what the controller knew about the other replicas at an unclean election.
type Recovery struct {
	// Limit bounds the committed offsets: they are below it, or below the end or the limit of the leader's own log.
	Limit int64 `json:"limit"`
	// Committed is the highest high watermark that a replica knew.
	Committed int64 `json:"committed"`
	// AfterRestore means that this was the first election after a restore, and that all replicas took part.
	AfterRestore bool `json:"after_restore,omitempty"`
}

// DepartureOf returns the departure of a replica, if it has one.
func (s PartitionState) DepartureOf(broker int32) (Departure, bool) {
	i := slices.IndexFunc(s.Departures, func(d Departure) bool { return d.Broker == broker })
	if i < 0 {
		return Departure{}, false
	}
	return s.Departures[i], true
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
		Version         int       `json:"version"`
		Leader          int32     `json:"leader"`
		LeaderEpoch     int32     `json:"leader_epoch"`
		ISR             []int32   `json:"isr"`
		ControllerEpoch int32     `json:"controller_epoch"`
		Recovery        int       `json:"leader_recovery_state,omitempty"`
		ELR             []int32   `json:"gracchus_elr,omitempty"`
		AfterUnclean    bool      `json:"gracchus_after_unclean,omitempty"`
		EarlierUnclean  int32     `json:"gracchus_earlier_unclean,omitempty"`
		Departures      []int64   `json:"gracchus_departures,omitempty"`
		Bounds          *Recovery `json:"gracchus_recovery,omitempty"`
	}{
		Version:         1,
		Leader:          s.Leader,
		LeaderEpoch:     s.LeaderEpoch,
		ISR:             orEmpty(s.ISR),
		ControllerEpoch: s.ControllerEpoch,
		Recovery:        recovery,
		ELR:             s.ELR,
		AfterUnclean:    s.AfterUnclean,
		EarlierUnclean:  s.EarlierUnclean,
		Departures:      flattenDepartures(s.Departures),
		Bounds:          s.Recovery,
	})
}

// DecodePartitionState reads the state of tp. The error is a *MalformedError.
func DecodePartitionState(tp protocol.TopicPartition, data []byte) (PartitionState, error) {
	if s, ok := plainPartitionState(data); ok {
		return s, nil
	}
	return decode(PartitionStatePath(tp), data, readPartitionState)
}

func readPartitionState(r reader) (s PartitionState) {
	s.Leader = field[int32](r, "leader")
	s.LeaderEpoch = field[int32](r, "leader_epoch")
	s.ISR = r.ids("isr")
	s.ControllerEpoch = field[int32](r, "controller_epoch")
	recovery := fieldOr[int32](r, "leader_recovery_state", 0)
	if recovery != 0 && recovery != 1 {
		r.failf("unknown leader_recovery_state %d", recovery)
	}
	s.Recovering = recovery == 1
	s.ELR = r.optionalIDs("gracchus_elr")
	s.AfterUnclean = fieldOr(r, "gracchus_after_unclean", false)
	s.EarlierUnclean = fieldOr[int32](r, "gracchus_earlier_unclean", 0)
	s.Departures = decodeDepartures(r.object["gracchus_departures"])
	s.Recovery = fieldOr[*Recovery](r, "gracchus_recovery", nil)
	return s
}

// plainPartitionState is the fast path for a state as brokers write it: with the usual keys in any order, and without
// spaces. ok is false for any other data. The fast path matters because a new controller reads all states, and
// readPartitionState allocates a kilobyte for each.
func plainPartitionState(data []byte) (s PartitionState, ok bool) {
	rest, ok := bytes.CutPrefix(data, []byte("{"))
	if !ok || !json.Valid(data) {
		return s, false
	}
	var hasLeader, hasLeaderEpoch, hasControllerEpoch bool
	for ok && len(rest) > 0 {
		var key, value []byte
		key, value, rest = cutStateField(rest)
		if value == nil {
			return s, false
		}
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
		case `"gracchus_departures"`:
			s.Departures = decodeDepartures(value)
			ok = s.Departures != nil
		case `"version"`:
			_, ok = plainInt32(value)
		default:
			ok = false
		}
	}
	hasRequiredFields := hasLeader && hasLeaderEpoch && hasControllerEpoch && s.ISR != nil
	return s, ok && hasRequiredFields
}

// cutStateField cuts the first field from the JSON of a state. It splits `"isr":[1,2],"leader":1}` into `"isr"`, `[1,2]` and
// `"leader":1}`. The results are nil if there is no value, or nothing after it.
func cutStateField(fields []byte) (key, value, rest []byte) {
	key, rest, _ = bytes.Cut(fields, []byte(":"))
	end := bytes.IndexAny(rest, ",}")
	if string(key) == `"isr"` || string(key) == `"gracchus_departures"` { // the list has commas itself
		end = bytes.IndexByte(rest, ']') + 1
	}
	if end <= 0 || end == len(rest) {
		return nil, nil, nil
	}
	return key, rest[:end], rest[end+1:]
}

// Equal reports whether two states are equal, including the order of the ISR and the ELR.
func (s PartitionState) Equal(o PartitionState) bool {
	sameRecovery := s.Recovery == o.Recovery || s.Recovery != nil && o.Recovery != nil && *s.Recovery == *o.Recovery
	return slices.Equal(s.ISR, o.ISR) &&
		s.Leader == o.Leader &&
		s.LeaderEpoch == o.LeaderEpoch &&
		s.ControllerEpoch == o.ControllerEpoch &&
		s.Recovering == o.Recovering &&
		s.AfterUnclean == o.AfterUnclean &&
		s.EarlierUnclean == o.EarlierUnclean &&
		slices.Equal(s.ELR, o.ELR) &&
		slices.Equal(s.Departures, o.Departures) &&
		sameRecovery
}
