package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// deleteTopics deletes topics by name or by id. Only the controller serves this request.
func (h *topicHandlers) deleteTopics(
	ctx context.Context, r *server.Request, req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse,
) error {
	// Begin the response with an entry for each requested topic. The rest of the handler works on these entries.
	for _, name := range req.TopicNames { // before version 6
		resp.Topics = append(resp.Topics, kmsg.DeleteTopicsResponseTopic{Topic: stringPtr(name)})
	}
	for _, t := range req.Topics { // since version 6
		resp.Topics = append(resp.Topics, kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID})
	}
	if code := h.deleteRefusal(r.Header.Version, resp.Topics); code != 0 {
		for i := range resp.Topics {
			resp.Topics[i].ErrorCode = code
		}
		return nil
	}
	s := h.view.Snapshot()
	relayTargets := newTargetRights(ctx, r, h.view, h.topics)
	var names []string           // the topics to delete, each once
	places := map[string][]int{} // for each name, its indexes in the response; a request may repeat a topic
	for i := range resp.Topics {
		t := &resp.Topics[i]
		t.ErrorCode = resolveTopicToDelete(r, s, t)
		if t.ErrorCode != 0 {
			continue
		}
		name := *t.Topic
		// If a target of a relay topic is deleted, its records go to a topic for failed records instead. A sender without the right to
		// read the target could delete it, and then read the records in that other topic. checkNoLeak refuses such a deletion.
		if err := relayTargets.checkNoLeak(name); err != nil {
			t.ErrorCode, t.ErrorMessage = h.codes.withMessage(err)
			continue
		}
		if places[name] == nil {
			names = append(names, name)
		}
		places[name] = append(places[name], i)
	}
	if len(names) == 0 {
		return nil
	}
	const firstVersionWithQuotaError = 5
	mutationQuota := beginMutationQuota(r, firstVersionWithQuotaError)
	errs := h.topics.Delete(mutationQuota.Context(ctx), names, time.Duration(req.TimeoutMillis)*time.Millisecond)
	r.Throttle(mutationQuota.Throttle())
	for i, err := range errs {
		for _, place := range places[names[i]] {
			resp.Topics[place].ErrorCode = h.codes.of(err)
			// Kafka sends no text with its errors here. These errors are our own, and need one.
			if errors.Is(err, topics.ErrListsSegments) || errors.Is(err, kerr.PolicyViolation) {
				resp.Topics[place].ErrorMessage = new(err.Error())
			}
		}
	}
	// The controller tells each broker of the deletion in a request. The topics are already gone from this broker's metadata, but
	// the group coordinator may not have removed their committed offsets yet. Wait until the request is fully applied. Otherwise a
	// new topic of the same name could still have the old offsets.
	h.fromController.waitIdle()
	return nil
}

// deleteRefusal returns the error code if the whole request is refused, else 0.
func (h *topicHandlers) deleteRefusal(version int16, list []kmsg.DeleteTopicsResponseTopic) int16 {
	if _, active := h.controller.Active(); !active {
		return kerr.NotController.Code
	}
	if !h.settings.Broker().Topics.DeleteEnable {
		if version < 3 { // these versions lack the error TOPIC_DELETION_DISABLED
			return kerr.InvalidRequest.Code
		}
		return kerr.TopicDeletionDisabled.Code
	}
	for i := range list {
		if list[i].Topic != nil && list[i].TopicID != [16]byte{} { // an entry must not have both a name and an id
			return kerr.InvalidRequest.Code
		}
	}
	return 0
}

// resolveTopicToDelete returns an error code, or 0 if the entry's topic exists and the sender may delete it. If the entry has an id,
// it fills in the topic's name, but only for a sender who may describe the topic.
func resolveTopicToDelete(r *server.Request, s *cluster.Snapshot, t *kmsg.DeleteTopicsResponseTopic) int16 {
	byID := t.TopicID != [16]byte{}
	if byID {
		known, exists := s.TopicByID(t.TopicID)
		if !exists { // there is no name for which ACLs could be checked
			return kerr.UnknownTopicID.Code
		}
		if !authorizeOne(r, acl.Describe, acl.Topic, known.Name) {
			return kerr.TopicAuthorizationFailed.Code
		}
		t.Topic = &known.Name
	}
	if t.Topic == nil { // the entry has neither a name nor an id
		return kerr.TopicAuthorizationFailed.Code // as in Kafka
	}
	if !authorizeOne(r, acl.Delete, acl.Topic, *t.Topic) {
		return kerr.TopicAuthorizationFailed.Code
	}
	if byID {
		return 0
	}
	known, exists := s.Topic(*t.Topic)
	if !exists {
		return kerr.UnknownTopicOrPartition.Code
	}
	t.Topic = &known.Name
	return 0
}
