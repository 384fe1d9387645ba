package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file appends the records of a Produce request, and encodes each partition's result at once. p.req is a cursor over the request:
// its fields describe the current topic and partition. p.refusal is set if the whole request is refused.

func (p *produceCall) produceToTopic(ctx context.Context) {
	topic, known := p.req.findTopic(p.hints.snapshot)
	// Newer versions name a topic only by its id. If the id is unknown, there is no name for which ACLs could be checked.
	unknownID := !known && p.req.version >= firstProduceByID
	needsRight := p.refusal == nil && p.appendOptions.Writer != replica.OtherBroker && !unknownID
	denied := needsRight && !p.mayWrite(topic)
	if known && !denied && p.refusal == nil {
		p.sender.Client().NoteWrite(topic.Name) // for the report on which clients use which topics
	}
	p.response.beginTopic(p.req.topic, p.req.partitions)
	for p.req.nextPartition() {
		out := producePartition{partition: p.req.partition, baseOffset: -1, appendTimeMS: -1, logStart: -1, currentLeader: noHint}
		switch {
		case p.refusal != nil:
			out.message = message(p.refusal)
			p.encodeRefusal(&out, p.refusal)
		case denied:
			p.encodeRefusal(&out, kerr.TopicAuthorizationFailed)
		case unknownID:
			p.encodeRefusal(&out, kerr.UnknownTopicID)
		case !known:
			p.encodeRefusal(&out, fmt.Errorf("topic %q: %w", p.req.topic, kerr.UnknownTopicOrPartition))
		default:
			p.produceToPartition(ctx, topic, &out)
		}
	}
	p.response.endTopic()
}

// mayWrite reports whether the producer is allowed to write to the current topic. topic is nil if it does not exist.
func (p *produceCall) mayWrite(topic *cluster.Topic) bool {
	if topic != nil {
		return authorizeOne(p.sender, acl.Write, acl.Topic, topic.Name)
	}
	return authorizeOne(p.sender, acl.Write, acl.Topic, string(p.req.topic))
}

func (p *produceCall) produceToPartition(ctx context.Context, topic *cluster.Topic, out *producePartition) {
	tp := protocol.TopicPartition{Topic: topic.Name, Partition: p.req.partition}
	if _, exists := topic.Partition(tp.Partition); !exists {
		p.encodeRefusal(out, fmt.Errorf("%v: %w", tp, kerr.UnknownTopicOrPartition))
		return
	}
	if err := p.verifyErrs[tp]; err != nil {
		err = produceErrorAfterVerify(err, p.req.version)
		out.message = message(err)
		p.encodeRefusal(out, err)
		return
	}
	if p.faultable != nil {
		if err := p.faultable.admit(protocol.Produce, topic.Name); err != nil {
			out.message = message(err)
			p.encodeRefusal(out, err)
			return
		}
	}
	part, result, err := p.appendTo(ctx, tp, topic.ID)
	if err != nil {
		p.setError(out, err)
		p.addErrorDetails(out, tp, part, err)
		p.response.addPartition(out)
		return
	}
	out.baseOffset = result.BaseOffset
	out.appendTimeMS = result.AppendTimeMS
	out.logStart = result.LogStart
	// The result is encoded as a success. If the response then waits for the replicas in vain, the error code at codeAt is overwritten.
	codeAt := p.response.addPartition(out)
	switch {
	case p.req.acks == replica.AcksAll:
		p.await(part, (*replica.Committer).NotifyAt, &result, codeAt)
	case p.req.acks == replica.AcksNone:
	case p.needsFollowers(part, &result):
		// The high watermark would not do, because it stands still while the ISR is smaller than min.insync.replicas.
		p.await(part, (*replica.Committer).NotifyReplicated, &result, codeAt)
	case result.WaitsForDisk: // as a rule, the batch is not on the disk yet
		p.await(part, (*replica.Committer).NotifyOnDisk, &result, codeAt)
	}
}

// appendTo appends the records of the current partition to its log. id is the topic's id. The returned partition is nil if this
// broker has no replica of that topic and partition.
func (p *produceCall) appendTo(
	ctx context.Context, tp protocol.TopicPartition, id protocol.TopicID,
) (*replica.Partition, replica.AppendResult, error) {
	part, err := p.replicas.Partition(tp)
	if err != nil {
		return nil, replica.AppendResult{}, err
	}
	p.leaderWait.awaitLeadership(ctx, part)
	if p.req.version >= firstProduceByID {
		if stored := part.TopicID(); stored != id && !stored.IsZero() { // the topic was deleted and created again
			return nil, replica.AppendResult{}, kerr.UnknownTopicID
		}
	}
	// This batch must not overtake an earlier one that the producer has yet to retry. The log's check of sequence numbers usually
	// prevents that. But a log that has no state for the producer accepts any number. With RetryExpected, such a log refuses the
	// batch.
	p.appendOptions.RetryExpected = p.retries.awaitsEarlierBatch(p.batch())
	result, err := part.Append(p.req.records, p.appendOptions)
	if err == nil {
		p.retries.remove(p.batch())
	}
	return part, result, err
}

func (p *produceCall) batch() sentBatch {
	return sentBatch{connection: p.sender.Connection(), topic: p.req.topic, partition: p.req.partition, records: p.req.records}
}

// await makes the response wait until notify reports the batch. If the batch is committed
// already, as in a cluster of one broker, there is no wait.
func (p *produceCall) await(part *replica.Partition, notify notifyFunc, result *replica.AppendResult, codeAt int) {
	if isCommitted(part, result) {
		return // the common case does not allocate
	}
	if p.wait == nil {
		p.wait = &produceWait{produce: p.produce, version: p.req.version}
	}
	waits := p.wait.add(part, notify, result.LastOffset+1, result.LeaderEpoch, codeAt)
	if !waits && len(p.wait.partitions) == 0 { // the replicas have caught up meanwhile, and no other partition waits
		p.wait = nil
	}
}

func isCommitted(part *replica.Partition, result *replica.AppendResult) bool {
	if epoch, leads := part.Leads(); !leads || epoch != result.LeaderEpoch {
		return false
	}
	log, err := part.Log()
	return err == nil && log.HighWatermark() > result.LastOffset
}
