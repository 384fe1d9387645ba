package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// offsetForLeaderEpoch returns the end offsets of leader epochs (KIP-101). Consumers and followers
// use them to find out whether their log was truncated.
//
// Gracchus brokers use this API for four more purposes. With special values in LeaderEpoch, they ask any replica for the end of its log
// (package logend), or ask a leader to hand its leadership over to them. With tagged fields, they send limits or objections. A limit is
// an offset up to which records may have been committed, and the replica stores it. In an objection, a follower protests against having
// to truncate its log. If the leader overrules the objection, the follower truncates. Otherwise the follower gets an error.
func (h *replicaHandlers) offsetForLeaderEpoch(
	ctx context.Context, r *server.Request, req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse,
) error {
	hasClusterAction := r.AllowsCluster(acl.ClusterAction)
	var mayDescribe server.Verdict
	if !hasClusterAction { // brokers have ClusterAction; consumers need Describe on each topic
		topicName := func(t *kmsg.OffsetForLeaderEpochRequestTopic) string { return t.Topic }
		mayDescribe = authorizeAll(r, acl.Describe, acl.Topic, req.Topics, topicName)
	}
	call := epochCall{
		replicaHandlers:  h,
		sender:           r,
		replicaID:        req.ReplicaID,
		hasClusterAction: hasClusterAction,
		roles:            roleWait{request: r, neededRight: acl.Describe, timeLeft: maxRoleWait},
		leadership:       leadershipCheck{replicas: h.replicas},
	}
	if limits := logend.LimitsIn(req); limits != nil && hasClusterAction && r.ServesBrokers() {
		call.limitsErr = h.replicas.RaiseLimits(limits)
	}
	if objections := logend.ObjectionsIn(req); objections != nil && hasClusterAction && r.ServesBrokers() {
		// The leader may wait for its disk, and the comparison of the logs needs further requests of this kind.
		r.Yield(func() { call.objectionErrs = h.replicas.HearObjections(req.ReplicaID, objections) })
	}
	for i, t := range req.Topics {
		outTopic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			out := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			out.Partition = asked.Partition
			if mayDescribe.Allows(i) {
				call.answerPartition(ctx, t.Topic, &asked, &out)
			} else {
				out.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			outTopic.Partitions = append(outTopic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, outTopic)
	}
	return nil
}

// firstEpochRequestWithReplicaID is the first version of OffsetForLeaderEpoch that has the field ReplicaID. In earlier versions,
// the decoder sets it to −2, which is neither a broker's id nor consumerID.
const firstEpochRequestWithReplicaID = 3

// epochCall is the state of one OffsetForLeaderEpoch request.
type epochCall struct {
	*replicaHandlers
	sender           *server.Request
	replicaID        int32
	hasClusterAction bool
	limitsErr        error           // why the limits in the request could not be stored; see logend.RaiseLimits
	roles            roleWait        // waits until this broker learns of a new leader epoch; all partitions share its time limit
	leadership       leadershipCheck // asks the in-sync replicas whether this broker still leads a partition

	objectionErrs map[protocol.TopicPartition]error // the objections in the request that are not overruled
}

// answerPartition fills in the result for one partition.
func (c *epochCall) answerPartition(
	ctx context.Context, topic string,
	asked *kmsg.OffsetForLeaderEpochRequestTopicPartition, out *kmsg.OffsetForLeaderEpochResponseTopicPartition,
) {
	tp := protocol.TopicPartition{Topic: topic, Partition: asked.Partition}
	version := c.sender.Header.Version
	wantedEpoch := asked.LeaderEpoch
	currentEpoch := replica.NoEpoch
	if version >= 2 {
		currentEpoch = asked.CurrentLeaderEpoch
	}
	asksForLogEnd := version >= firstEpochRequestWithReplicaID && c.replicaID == logend.AnyReplica && wantedEpoch == logend.LastEpoch
	asksForHandOver := c.replicaID >= 0 && wantedEpoch == replica.HandOverEpoch
	var end logend.End
	var err error
	switch {
	case c.limitsErr != nil:
		err = c.limitsErr
	case c.objectionErrs[tp] != nil:
		err = c.objectionErrs[tp]
	case asksForLogEnd:
		end, err = c.describeLog(tp, out)
	case asksForHandOver && c.hasClusterAction && c.sender.ServesBrokers(): // only a broker may ask, on a connection for brokers
		err = c.handOver(tp, currentEpoch, c.replicaID)
	default: // also a request for a hand-over from a sender without these rights
		end, err = c.findEpochEnd(ctx, tp, currentEpoch, wantedEpoch)
	}
	out.ErrorCode = c.codes.of(err)
	if err == nil {
		out.LeaderEpoch = end.Epoch
		out.EndOffset = end.Offset
	}
}

// findEpochEnd answers Kafka's ordinary question: where does wantedEpoch end in the leader's log?
func (c *epochCall) findEpochEnd(ctx context.Context, tp protocol.TopicPartition, currentEpoch, wantedEpoch int32) (logend.End, error) {
	namesConsumerID := c.replicaID == consumerID
	isOldConsumer := c.sender.Header.Version < firstEpochRequestWithReplicaID // brokers use later versions
	isConsumer := namesConsumerID || isOldConsumer
	if isConsumer {
		currentEpoch = c.adjustConsumerEpoch(ctx, tp, currentEpoch)
	}
	end, err := c.readEpochEnd(tp, currentEpoch, wantedEpoch, isConsumer)
	if err != nil {
		return end, err
	}
	epochIsUnknown := end.Offset < 0 && wantedEpoch >= 0
	if epochIsUnknown && namesConsumerID {
		// This broker may have been replaced without knowing it, and the new leader may have the epoch. So let the in-sync replicas
		// confirm the leadership first.
		//
		// The broker handles only a limited number of OffsetForLeaderEpoch requests at a time, and other leaders need such requests
		// for their own confirmations. So Yield frees this request's slot during the wait.
		c.sender.Yield(func() { err = c.leadership.confirm(ctx, tp) })
	}
	return end, err
}

// adjustConsumerEpoch returns the epoch to use in place of the consumer's currentEpoch. It spares the consumer two errors.
//
// An epoch that is newer than this broker's would get UNKNOWN_LEADER_EPOCH. So the function waits briefly until the controller has
// told this broker of that epoch.
//
// An older epoch would get FENCED_LEADER_EPOCH. But if this broker has led ever since that epoch, nothing was truncated. The function
// then returns this broker's epoch.
func (c *epochCall) adjustConsumerEpoch(ctx context.Context, tp protocol.TopicPartition, currentEpoch int32) int32 {
	p, err := c.replicas.ByName(tp)
	if err != nil {
		return currentEpoch // readEpochEnd looks for the partition too, and returns the error
	}
	c.roles.await(ctx, p, currentEpoch)
	return p.ConsumerEpoch(currentEpoch)
}

// describeLog returns the end of a replica's log. It adds further details about the log to the response, as tagged fields.
func (h *replicaHandlers) describeLog(tp protocol.TopicPartition, p *kmsg.OffsetForLeaderEpochResponseTopicPartition) (logend.End, error) {
	log, err := h.replicas.DescribeLog(tp)
	if err != nil {
		return logend.End{}, err
	}
	log.WriteDetails(&p.UnknownTags)
	return log.End, nil
}

func (h *replicaHandlers) readEpochEnd(tp protocol.TopicPartition, currentEpoch, wantedEpoch int32, isConsumer bool) (logend.End, error) {
	p, err := h.replicas.ByName(tp)
	if err != nil {
		return logend.End{}, err
	}
	const followerAllowed = false // only the leader answers
	epoch, offset, err := p.EndOffsetForEpoch(currentEpoch, wantedEpoch, followerAllowed)
	if isConsumer {
		epoch, offset = p.EpochEndForClient(wantedEpoch, epoch, offset)
	}
	return logend.End{Epoch: epoch, Offset: offset}, err
}

func (h *replicaHandlers) handOver(tp protocol.TopicPartition, epoch, successor int32) error {
	p, err := h.replicas.Partition(tp)
	if err != nil {
		return err
	}
	return p.Committer.HandOver(epoch, successor)
}
