package cluster

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// A controller of Gracchus adds these tagged fields to a partition in UpdateMetadata. Kafka and earlier releases ignore them.
const (
	elrTag          = 10_000 // an array of broker ids
	afterUncleanTag = 10_001 // empty
)

// WriteTags adds Partition.ELR and Partition.AfterUnclean to a partition of an UpdateMetadata request.
func WriteTags(tags *kmsg.Tags, elr []int32, afterUnclean bool) {
	if len(elr) > 0 {
		tags.Set(elrTag, wire.AppendInt32s(nil, elr, true))
	}
	if afterUnclean {
		tags.Set(afterUncleanTag, nil)
	}
}

// ReadTags returns what WriteTags has added. A malformed ELR counts as empty.
func ReadTags(tags *kmsg.Tags) (elr []int32, afterUnclean bool) {
	tags.Each(func(tag uint32, field []byte) {
		switch tag {
		case elrTag:
			elr = decodeIDs(field)
		case afterUncleanTag:
			afterUnclean = true
		}
	})
	return elr, afterUnclean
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
