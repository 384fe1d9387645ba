package logend

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// objectionTag is the tagged field of a partition in an OffsetForLeaderEpoch request with which a follower objects to a truncation that
// would remove committed records. It has the End of the follower's log, and then the same as detailsTag. A later release may append to
// it.
const objectionTag = 10_001

// WriteObjection adds a follower's log to the partition of a request. It leaves out what the leader does not compare.
func (l Log) WriteObjection(tags *kmsg.Tags) {
	field := wire.AppendInt32(nil, l.End.Epoch)
	field = wire.AppendInt64(field, l.End.Offset)
	tags.Set(objectionTag, append(field, l.encodeDetails()...))
}

// Objection is a follower's claim that its leader lacks committed records.
type Objection struct {
	LeaderEpoch int32 // in which the follower was told to truncate
	Log         Log   // the follower's
}

// Objections are the objections of one follower.
type Objections map[protocol.TopicPartition]Objection

// ObjectionsIn returns the objections in a request, or nil if it has none. A malformed one counts as missing.
func ObjectionsIn(req *kmsg.OffsetForLeaderEpochRequest) (objections Objections) {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			p.UnknownTags.Each(func(tag uint32, field []byte) {
				if tag != objectionTag {
					return
				}
				log, ok := decodeObjection(field)
				if !ok {
					return
				}
				if objections == nil {
					objections = Objections{}
				}
				objections[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = Objection{LeaderEpoch: p.CurrentLeaderEpoch, Log: log}
			})
		}
	}
	return objections
}

func decodeObjection(field []byte) (Log, bool) {
	const endSize = 4 + 8
	if len(field) < endSize {
		return Log{}, false
	}
	r := wire.NewReader(field[:endSize], true)
	var end End
	end.Epoch = r.Int32()
	end.Offset = r.Int64()
	return decodeDetails(end, field[endSize:])
}
