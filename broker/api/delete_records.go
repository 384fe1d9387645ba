package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// deletedRecords is the outcome of a deletion in one partition.
type deletedRecords struct {
	partition *replica.Partition
	target    int64 // the offset before which records are deleted
	low       int64 // the low watermark: the lowest log start offset of the live replicas. It must reach target.
	err       error
}

// deleteRecords moves the log start offsets of partitions forward. It waits until the other replicas have done so too.
func (h *replicaHandlers) deleteRecords(
	ctx context.Context, r *server.Request, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse,
) error {
	// Delete from all partitions first. Then one write saves all log start offsets, and one wait
	// covers all other replicas.
	var deleted []deletedRecords
	refusals := h.trimRefusals(ctx, r, req.Topics)
	for i, t := range req.Topics {
		for _, q := range t.Partitions {
			if refusals[i] != nil {
				deleted = append(deleted, deletedRecords{err: refusals[i]})
				continue
			}
			deleted = append(deleted, h.deleteBefore(protocol.TopicPartition{Topic: t.Topic, Partition: q.Partition}, q.Offset))
		}
	}
	h.saveLogStarts(deleted)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 0))*time.Millisecond)
	defer cancel()
	for _, t := range req.Topics {
		out := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
		for _, q := range t.Partitions {
			d := deleted[0] // deleted has the order of the request's partitions
			deleted = deleted[1:]
			if d.err == nil && d.low < d.target {
				d.low, d.err = d.partition.AwaitLowWatermark(ctx, d.target)
			}
			p := kmsg.DeleteRecordsResponseTopicPartition{Partition: q.Partition, LowWatermark: d.low}
			if d.err != nil {
				p.LowWatermark = -1
				p.ErrorCode = h.codes.of(d.err)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return nil
}

// trimRefusals returns an error for each topic whose records the sender may not delete, or that an operator's rule protects. The others
// get nil.
func (h *replicaHandlers) trimRefusals(ctx context.Context, r *server.Request, topics []kmsg.DeleteRecordsRequestTopic) []error {
	allowed := authorizeAll(r, acl.Delete, acl.Topic, topics, func(t *kmsg.DeleteRecordsRequestTopic) string { return t.Topic })
	refusals := make([]error, len(topics))
	var names []string
	var places []int // the index of each name in topics
	for i, t := range topics {
		if !allowed.Allows(i) {
			refusals[i] = kerr.TopicAuthorizationFailed
			continue
		}
		names = append(names, t.Topic)
		places = append(places, i)
	}
	if len(names) == 0 {
		return refusals
	}
	for k, err := range h.topics.CheckTrim(ctx, names) {
		refusals[places[k]] = err
	}
	return refusals
}

func (h *replicaHandlers) deleteBefore(tp protocol.TopicPartition, offset int64) (d deletedRecords) {
	d.partition, d.err = h.replicas.ByName(tp)
	if d.err == nil {
		d.target, d.low, d.err = d.partition.DeleteRecords(offset)
	}
	return d
}

// saveLogStarts saves the new log start offsets, so that they survive a crash. It stores its errors in the elements of deleted.
func (h *replicaHandlers) saveLogStarts(deleted []deletedRecords) {
	var partitions []protocol.TopicPartition
	var moved []*deletedRecords
	for i := range deleted {
		if deleted[i].err == nil {
			partitions = append(partitions, deleted[i].partition.TopicPartition())
			moved = append(moved, &deleted[i])
		}
	}
	for i, err := range h.replicas.SaveLogStarts(partitions) {
		moved[i].err = err
	}
}
