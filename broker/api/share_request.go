package api

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/share"
)

// The minimum sizes of array elements in ShareFetch and ShareAcknowledge requests.
const (
	minShareTopic     = 18
	minSharePartition = 6
	minShareAck       = 18
)

// shareElementCost is the memory for a partition or a range of acknowledgements until the response is sent.
const shareElementCost = 400

// recordLimitMode is the ShareAcquireMode in which a fetch never exceeds MaxRecords.
const recordLimitMode = 1

// shareRequest is a ShareFetch or ShareAcknowledge request. The acknowledge types point into the frame.
type shareRequest struct {
	share.Request
	hasGroup bool
	mode     int8
}

// decode reads a request whose counts protocol.CheckRequest has checked, or which is small.
func (q *shareRequest) decode(fetch bool, version int16, body []byte) error {
	r := wire.NewReader(body, true)
	group := r.NullableString()
	q.Fetch, q.hasGroup, q.Group, q.Member = fetch, group != nil, string(group), string(r.NullableString())
	q.Epoch = r.Int32()
	if fetch {
		l := &q.Limits
		l.MaxWait = time.Duration(r.Int32()) * time.Millisecond
		l.MinBytes, l.MaxBytes, l.MaxRecords, l.BatchSize = r.Int32(), r.Int32(), r.Int32(), r.Int32()
		if version >= 2 {
			q.mode = r.Int8()
			l.Exact = q.mode == recordLimitMode
		}
	}
	if version >= 2 {
		q.Renew = r.Bool()
	}
	for range r.ArrayLen(minShareTopic) {
		topic := r.UUID()
		for range r.ArrayLen(minSharePartition) {
			p := share.PartitionRequest{PartitionID: share.PartitionID{Topic: topic, Partition: r.Int32()}}
			p.Acks = make([]share.Ack, r.ArrayLen(minShareAck))
			for i := range p.Acks {
				p.Acks[i] = share.Ack{Range: share.Range{First: r.Int64(), Last: r.Int64()}, Types: r.Take(r.ArrayLen(1))}
				r.Tags(nil)
			}
			r.Tags(nil)
			q.Partitions = append(q.Partitions, p)
		}
		r.Tags(nil)
	}
	if fetch {
		for range r.ArrayLen(minShareTopic) {
			topic := r.UUID()
			for range r.ArrayLen(minPartitionIndex) {
				q.Forgotten = append(q.Forgotten, share.PartitionID{Topic: topic, Partition: r.Int32()})
			}
			r.Tags(nil)
		}
	}
	r.Tags(nil)
	return r.Err()
}
