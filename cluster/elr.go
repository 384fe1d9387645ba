package cluster

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// elrTag is the tagged field with a partition's eligible leader replicas in UpdateMetadata. Kafka and earlier releases
// ignore it.
const elrTag = 10_000

// WriteELR adds the eligible leader replicas to a partition of an UpdateMetadata request.
func WriteELR(tags *kmsg.Tags, elr []int32) {
	if len(elr) > 0 {
		tags.Set(elrTag, wire.AppendInt32s(nil, elr, true))
	}
}

// ReadELR returns what WriteELR has added. It returns nil if the field is missing or malformed.
func ReadELR(tags *kmsg.Tags) (elr []int32) {
	tags.Each(func(tag uint32, field []byte) {
		if tag == elrTag {
			elr = decodeIDs(field)
		}
	})
	return elr
}

func decodeIDs(field []byte) []int32 {
	const idSize = 4
	r := wire.NewReader(field, true)
	var ids []int32
	for range r.ArrayLen(idSize) {
		ids = append(ids, r.Int32())
	}
	if r.Failed() {
		return nil
	}
	return ids
}
