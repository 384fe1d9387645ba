package api

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/share"
)

// The minimum sizes of array elements in ShareFetch and ShareAcknowledge requests, in bytes. With them, ArrayLen refuses a
// length that the rest of the request cannot hold.
const (
	minShareTopic     = 18
	minSharePartition = 6
	minShareAck       = 18
)

// shareElementCost is how many bytes of memory a handler needs for each partition and each range of acknowledgements.
const shareElementCost = 400

// recordLimitMode is the ShareAcquireMode in which a fetch never exceeds MaxRecords.
const recordLimitMode = 1

// shareRequest is a ShareFetch or ShareAcknowledge request. The Types of its acknowledgements are not copied, so they are valid
// only as long as the request's body.
type shareRequest struct {
	share.Request
	hasGroup bool
	mode     int8 // the field ShareAcquireMode
}

// decode reads a ShareFetch request, or a ShareAcknowledge request if fetch is false. Unless the body is small, the caller
// must have limited the lengths of its arrays with protocol.CheckRequest, because decode allocates memory for each element.
func (q *shareRequest) decode(fetch bool, version int16, body []byte) error {
	const flexible = true // so each structure ends with tagged fields, which r.Tags(nil) skips
	r := wire.NewReader(body, flexible)
	group := r.NullableString()
	q.Fetch = fetch
	q.hasGroup = group != nil
	q.Group = string(group)
	q.Member = string(r.NullableString())
	q.Epoch = r.Int32()
	if fetch {
		l := &q.Limits
		l.MaxWait = time.Duration(r.Int32()) * time.Millisecond
		l.MinBytes = r.Int32()
		l.MaxBytes = r.Int32()
		l.MaxRecords = r.Int32()
		l.BatchSize = r.Int32()
		if version >= 2 {
			q.mode = r.Int8()
			l.Exact = q.mode == recordLimitMode
		}
	}
	if version >= 2 {
		q.Renew = r.Bool() // the field IsRenewAck
	}
	for range r.ArrayLen(minShareTopic) {
		topic := r.UUID()
		for range r.ArrayLen(minSharePartition) {
			p := share.PartitionRequest{PartitionID: share.PartitionID{Topic: topic, Partition: r.Int32()}}
			p.Acks = make([]share.Ack, r.ArrayLen(minShareAck))
			for i := range p.Acks {
				ack := &p.Acks[i]
				ack.First = r.Int64()
				ack.Last = r.Int64()
				ack.Types = r.Take(r.ArrayLen(1)) // an array of single bytes
				r.Tags(nil)
			}
			r.Tags(nil)
			q.Partitions = append(q.Partitions, p)
		}
		r.Tags(nil)
	}
	if fetch { // the partitions to remove from the share session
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
