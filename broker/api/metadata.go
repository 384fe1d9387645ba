package api

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// metadata handles Metadata requests, and also DescribeCluster and DescribeTopicPartitions.
type metadata struct {
	clusterID string
	view      *cluster.View
	settings  *config.Settings
	creator   *autoCreator
	audit     auditor
	codes     errorCodes
	cache     *MetadataCache

	maxPartitions int32 // the most partitions in one page of DescribeTopicPartitions
}

func (h *metadata) handle(ctx context.Context, r *server.Request) error {
	m, err := decode(ctx, r, maxElementsIn(len(r.Body)))
	if err != nil {
		return err
	}
	req := m.(*kmsg.MetadataRequest)
	// w encodes the response directly from a snapshot of the cluster. Its methods append to a buffer, and return it.
	w := metadataWriter{
		snapshot:          h.view.Snapshot(),
		listener:          r.Listener.Name,
		version:           r.Header.Version,
		flexible:          r.Header.Version >= 9,
		clusterOperations: noOperations, // stays so unless the client asks for its authorized operations
	}
	response := r.NewResponse()
	if w.version >= 3 {
		response.ThrottleAt = len(response.Buf) // the server fills in the throttle time there
		response.Buf = wire.AppendInt32(response.Buf, 0)
	}
	if code := checkMetadataTopics(w.version, req.Topics); code != 0 {
		response.Buf = w.refusal(response.Buf, req.Topics, code)
		response.ErrorCode = code
		r.Send(response)
		return nil
	}
	w.topicOperations = w.version >= 8 && req.IncludeTopicAuthorizedOperations
	if w.version >= 8 && w.version <= 10 && req.IncludeClusterAuthorizedOperations { // only these versions have the field
		w.clusterOperations = operationsOnCluster(r)
	}
	if !r.Subject().Unrestricted() {
		w.sender = r // w needs the request only if ACLs restrict the client
	}
	wantsAll := req.Topics == nil || (w.version == 0 && len(req.Topics) == 0) // version 0 has no null list
	hasID := func(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} }
	switch {
	case wantsAll:
		err = h.appendAllTopics(r, &w, response)
	case slices.ContainsFunc(req.Topics, hasID):
		response.Buf = w.byID(r, w.head(response.Buf, h.clusterID), req.Topics)
	default:
		const strict = false // the client's quota counts new topics, but never refuses them
		ctx = r.Quota().Changes(strict).Context(ctx)
		clientAllows := w.version < 4 || req.AllowAutoTopicCreation // older versions cannot forbid it
		autoCreateIsOn := h.settings.Broker().Topics.AutoCreate && clientAllows
		response.Buf = h.byName(ctx, r, &w, response.Buf, req.Topics, autoCreateIsOn)
	}
	if err != nil {
		response.Discard()
		return err
	}
	response.ErrorCode = w.failed // the first error of a topic, for the metrics
	r.Send(response)
	return nil
}

// checkMetadataTopics returns the error code for the whole request, or 0. Before version 12, each topic needs a name and must have
// no id. Versions 10 and 11 have the fields for a lookup by id, but do not support it.
func checkMetadataTopics(version int16, topics []kmsg.MetadataRequestTopic) int16 {
	for i := range topics {
		hasName := topics[i].Topic != nil
		hasID := topics[i].TopicID != [16]byte{}
		switch {
		case version < 12 && (!hasName || hasID):
			return kerr.InvalidRequest.Code
		case !hasName && !hasID:
			return kerr.UnknownServerError.Code // Kafka returns this code because of a bug, and clients get the same here
		}
	}
	return 0
}

// byName describes topics in the order of the request, each of them once. It creates those that do
// not exist if that is allowed, and waits a moment for their leaders.
func (h *metadata) byName(
	ctx context.Context, r *server.Request, w *metadataWriter, b []byte, topics []kmsg.MetadataRequestTopic, autoCreateIsOn bool,
) []byte {
	names := make([]string, 0, len(topics))
	seen := make(map[string]bool, len(topics))
	for _, t := range topics {
		if !seen[*t.Topic] {
			seen[*t.Topic] = true
			names = append(names, *t.Topic)
		}
	}
	mayDescribe := r.Authorize(acl.Describe, acl.Topic, names...)
	missing, created := h.createMissing(ctx, r, w.snapshot, names, mayDescribe, autoCreateIsOn)
	if len(created.names) > 0 {
		w.snapshot = h.creator.await(ctx, r, created, nil)
	}
	b = wire.AppendArrayLen(w.head(b, h.clusterID), len(names), w.flexible)
	for i, name := range names {
		known, exists := w.snapshot.Topic(name)
		code := missing[name]
		switch {
		case !mayDescribe.Allows(i): // the response must not reveal whether the topic exists
			const isInternal = false
			b = w.deniedTopic(b, &name, protocol.TopicID{}, isInternal)
		case exists:
			b = w.topic(b, known)
		case code == kerr.TopicAuthorizationFailed.Code: // the client may describe the missing topic, but not create it
			b = w.deniedTopic(b, &name, protocol.TopicID{}, coordinators.IsInternalTopic(name))
		default: // the topic is missing; if it has no code, it existed at first and was deleted during the wait
			b = w.missingTopic(b, cmp.Or(code, kerr.UnknownTopicOrPartition.Code), &name, protocol.TopicID{})
		}
	}
	return w.tail(b)
}

// maxAutoCreated bounds how many topics one request creates.
const maxAutoCreated = 1000

// createMissing creates the topics that do not exist, if that is allowed. It returns the error code
// for each missing topic, and the topics that are being created.
func (h *metadata) createMissing(
	ctx context.Context, r *server.Request, s *cluster.Snapshot, names []string, mayDescribe server.Verdict, autoCreateIsOn bool,
) (missing map[string]int16, created newTopics) {
	hasClusterRight := r.AllowsCluster(acl.Create) // the right CREATE on the cluster covers all topics
	attempts := 0
	for i, name := range names {
		if _, exists := s.Topic(name); exists || !mayDescribe.Allows(i) {
			continue
		}
		code := kerr.LeaderNotAvailable.Code // the topic is being created, and the client asks again
		switch {
		case autoCreateIsOn && !hasClusterRight && !authorizeOne(r, acl.Create, acl.Topic, name):
			code = kerr.TopicAuthorizationFailed.Code
		case protocol.ValidateTopicName(name) != nil:
			code = kerr.InvalidTopicException.Code
		case !autoCreateIsOn:
			code = kerr.UnknownTopicOrPartition.Code
		case attempts >= maxAutoCreated: // leave the topic to the client's next request
		default:
			attempts++
			err := h.creator.create(ctx, name, &created)
			h.audit.autoCreated(r, name, err)
			// After these two errors the topic exists or may still appear, so the client should ask again.
			mayAppear := errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.RequestTimedOut)
			if err != nil && !mayAppear {
				code = h.codes.of(err)
			}
		}
		if missing == nil {
			missing = map[string]int16{}
		}
		missing[name] = code
	}
	return missing, created
}
