package logend

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// These tagged fields of a partition in a LeaderAndIsr request have what an elected replica needs to judge the logs. They carry the
// fields Departures, Recovery and EarlierUnclean of zkmeta.PartitionState. Kafka ignores them. A later release may append to them.
const (
	departuresTag     = 10_000
	recoveryTag       = 10_001
	earlierUncleanTag = 10_002
)

// RoleTags returns the tagged fields for a partition's state.
func RoleTags(s zkmeta.PartitionState) (tags kmsg.Tags) {
	if len(s.Departures) > 0 {
		field := wire.AppendArrayLen(nil, len(s.Departures), true)
		for _, d := range s.Departures {
			field = wire.AppendInt32(field, d.Broker)
			field = wire.AppendInt32(field, d.LeaderEpoch)
		}
		tags.Set(departuresTag, field)
	}
	if r := s.Recovery; r != nil {
		field := wire.AppendInt64(nil, r.Limit)
		field = wire.AppendInt64(field, r.Committed)
		tags.Set(recoveryTag, wire.AppendBool(field, r.AfterRestore))
	}
	if s.Recovering && s.EarlierUnclean > 0 {
		tags.Set(earlierUncleanTag, wire.AppendInt32(nil, s.EarlierUnclean))
	}
	return tags
}

// ReadRoleTags returns a state that has only the fields of RoleTags. A malformed field counts as missing.
func ReadRoleTags(tags *kmsg.Tags) (s zkmeta.PartitionState) {
	tags.Each(func(tag uint32, field []byte) {
		switch tag {
		case departuresTag:
			s.Departures = readDepartures(field)
		case recoveryTag:
			s.Recovery = readRecovery(field)
		case earlierUncleanTag:
			r := wire.NewReader(field, true)
			s.EarlierUnclean = r.Int32()
		}
	})
	return s
}

func readDepartures(field []byte) (all []zkmeta.Departure) {
	const departureSize = 4 + 4
	r := wire.NewReader(field, true)
	for range r.ArrayLen(departureSize) {
		broker := r.Int32()
		epoch := r.Int32()
		all = append(all, zkmeta.Departure{Broker: broker, LeaderEpoch: epoch})
	}
	if r.Failed() {
		return nil
	}
	return all
}

func readRecovery(field []byte) *zkmeta.Recovery {
	r := wire.NewReader(field, true)
	var recovery zkmeta.Recovery
	recovery.Limit = r.Int64()
	recovery.Committed = r.Int64()
	recovery.AfterRestore = r.Bool()
	if r.Failed() {
		return nil
	}
	return &recovery
}
