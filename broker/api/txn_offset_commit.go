package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// txnOffsetCommit commits offsets as part of a transaction. They become valid when the transaction
// is committed.
func (h *txnHandlers) txnOffsetCommit(
	ctx context.Context, r *server.Request, req *kmsg.TxnOffsetCommitRequest, resp *kmsg.TxnOffsetCommitResponse,
) error {
	if !authorizeOne(r, acl.Write, acl.TransactionalID, req.TransactionalID) {
		resp.Topics = h.commitResults(r.Header.Version, req, &group.Commit{}, nil, kerr.TransactionalIDAuthorizationFailed)
		return nil
	}
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		resp.Topics = h.commitResults(r.Header.Version, req, &group.Commit{}, nil, kerr.GroupAuthorizationFailed)
		return nil
	}
	allowed := authorizeAll(r, acl.Read, acl.Topic, req.Topics, func(t *kmsg.TxnOffsetCommitRequestTopic) string { return t.Topic })
	c := h.offsetsToCommit(req, allowed)
	if len(c.Offsets) > 0 {
		// The result of each offset ends up in its field Err: either the error of verifyCommit, or what awaitCommit stores there.
		if err := h.verifyCommit(ctx, r.Header.Version, req); err != nil {
			for i := range c.Offsets {
				c.Offsets[i].Err = err
			}
		} else if err := awaitCommit(ctx, h.groups, c); err != nil {
			return err
		}
	}
	resp.Topics = h.commitResults(r.Header.Version, req, c, allowed, nil)
	return nil
}

// offsetsToCommit returns the offsets in a request. It leaves out the partitions that do not exist, and the topics that the
// sender may not read. allowed has that decision for each topic of the request.
func (h *txnHandlers) offsetsToCommit(req *kmsg.TxnOffsetCommitRequest, allowed server.Verdict) *group.Commit {
	c := &group.Commit{
		Group: req.Group, MemberID: req.MemberID, InstanceID: req.InstanceID, Generation: req.Generation,
		Producer: &group.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
	}
	s := h.view.Snapshot()
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, known := s.Topic(t.Topic)
		if !known || !allowed.Allows(i) {
			continue
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			addIfExists(c, topic, p.Metadata, group.CommitOffset{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, ExpireMS: group.NoExpiry, CommitMS: group.NoTime,
			})
		}
	}
	return c
}

// verifyCommit checks that the group's partition of __consumer_offsets is in the transaction. From request version 5 on, which
// uses version 2 of the transaction protocol (TxnV2), it adds the partition to the transaction instead.
//
// It returns nil without a check if the group has no name, or no partition yet. The commit then goes on to the group coordinator,
// which returns the right error for these cases.
func (h *txnHandlers) verifyCommit(ctx context.Context, version int16, req *kmsg.TxnOffsetCommitRequest) error {
	switch {
	case req.Group == "":
		return nil
	case req.ProducerID < 0:
		return kerr.InvalidProducerIDMapping
	case req.ProducerEpoch < 0:
		return kerr.InvalidProducerEpoch
	}
	n, err := h.groups.PartitionFor(ctx, req.Group)
	if err != nil {
		return nil
	}
	tp := protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic, Partition: n}
	// A broker that does not lead must refuse here. If it led by the time of the append, the unverified batch would get a fatal error.
	part, err := h.replicas.Partition(tp)
	if err != nil {
		return kerr.NotCoordinator
	}
	if _, leads := part.Leads(); !leads {
		return kerr.NotCoordinator
	}
	// txnCheck asks the transaction coordinator, as it does for a Produce request. finish leaves the errors in check.failed.
	check := txnCheck{
		guard:      h.guard,
		usesTxnV2:  version >= firstCommitVersionWithTxnV2,
		producerID: req.ProducerID,
		epoch:      req.ProducerEpoch,
	}
	check.begin(tp, part, record.NoSequence)
	check.finish(ctx, req.TransactionalID)
	if errors.Is(check.failed[tp], kerr.NetworkException) {
		return kerr.CoordinatorLoadInProgress // the transaction coordinator has not answered; this error makes the client try again
	}
	knowsAbortable := version >= firstCommitVersionWithAbortable
	return translateVerifyError(check.failed[tp], knowsAbortable)
}

// commitResults returns the result for each partition of the request. If refusal is not nil, every partition gets that
// error. c is then empty, and allowed is nil.
func (h *txnHandlers) commitResults(
	version int16, req *kmsg.TxnOffsetCommitRequest, c *group.Commit, allowed server.Verdict, refusal error,
) []kmsg.TxnOffsetCommitResponseTopic {
	topics := make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))
	// outcomes.next returns the results of c.Offsets one by one, and an error for each partition that was left out of the commit.
	outcomes := commitOutcomes{offsets: c.Offsets, refusal: refusal}
	for i := range req.Topics {
		t := &req.Topics[i]
		out := &topics[i]
		out.Topic = t.Topic
		out.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &out.Partitions[j]
			p.Partition = t.Partitions[j].Partition
			p.ErrorCode = h.commitCode(version, outcomes.next(t.Topic, p.Partition, allowed.Allows(i)))
		}
	}
	return topics
}

// commitCode returns the error code for a version. Versions before 2 do not have
// COORDINATOR_LOAD_IN_PROGRESS.
func (h *txnHandlers) commitCode(version int16, err error) int16 {
	code := h.codes.of(err)
	if version < 2 && code == kerr.CoordinatorLoadInProgress.Code {
		return kerr.CoordinatorNotAvailable.Code
	}
	return code
}
