package api

import (
	"context"
	"errors"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
)

// shareCoordinator is the key type for share-partitions. It exists since version 6.
const shareCoordinator int8 = 2

// findCoordinator returns the coordinator of a key, such as a group: the leader of the key's
// partition of an internal topic. The first request creates the topic.
type findCoordinator struct {
	view         *cluster.View
	coordinators *coordinators.Set
	creator      *autoCreator
	log          *slog.Logger
	failures     loglimit.Limit // for log lines about missing coordinators
}

func (h *findCoordinator) handle(
	ctx context.Context, r *server.Request, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse,
) error {
	// If this request creates the internal topic, that counts towards the client's controller mutation quota. The quota is not
	// applied strictly, so it never refuses the creation.
	const strict = false
	ctx = r.Quota().Changes(strict).Context(ctx)
	q := coordinatorQuery{h: h, request: r, snapshot: h.view.Snapshot(), listener: r.Listener.Name, version: r.Header.Version}
	if r.Header.Version >= 1 { // version 0 can only ask for groups, whose key type is 0
		q.keyType = req.CoordinatorType
	}
	keyTypeIsTooNew := q.keyType == shareCoordinator && q.version < 6
	if !keyTypeIsTooNew { // otherwise q.keyTypeKnown stays false
		q.coordinator, q.keyTypeKnown = h.coordinators.ByKeyType(q.keyType)
	}
	if r.Header.Version >= 4 { // the request has a list of keys
		resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, len(req.CoordinatorKeys))
		allowed, refusal := q.authorize(r, req.CoordinatorKeys)
		for i, key := range req.CoordinatorKeys {
			if allowed.Allows(i) {
				resp.Coordinators[i] = q.find(ctx, key)
			} else {
				resp.Coordinators[i] = noCoordinator(key, refusal.Code)
			}
		}
		return nil
	}
	// Older versions have a single key, and its result is in the top level of the response.
	var c kmsg.FindCoordinatorResponseCoordinator
	if allowed, refusal := q.authorize(r, []string{req.CoordinatorKey}); allowed.Allows(0) {
		c = q.find(ctx, req.CoordinatorKey)
	} else {
		c = noCoordinator(req.CoordinatorKey, refusal.Code)
	}
	resp.ErrorCode = c.ErrorCode
	resp.ErrorMessage = c.ErrorMessage
	resp.NodeID = c.NodeID
	resp.Host = c.Host
	resp.Port = c.Port
	if c.ErrorMessage == nil || *c.ErrorMessage == "" {
		resp.ErrorMessage = stringPtr(errorText(c.ErrorCode))
	}
	return nil
}

func errorText(code int16) string {
	if text, ok := kafkaTexts[code]; ok {
		return text
	}
	if known := kerr.TypedErrorForCode(code); known != nil {
		return known.Description
	}
	return "NONE" // for code 0, which is no error
}

// coordinatorQuery finds the coordinators for one request.
type coordinatorQuery struct {
	h             *findCoordinator
	request       *server.Request
	snapshot      *cluster.Snapshot
	listener      string
	version       int16
	keyType       int8
	coordinator   coordinators.Coordinator // the coordinator for keyType, valid if keyTypeKnown is true
	keyTypeKnown  bool                     // this broker knows the key type in this version
	triedCreation bool                     // this request has already tried to create the topic
}

// keyRefusals are the errors for keys that the sender may not describe.
var keyRefusals = map[acl.ResourceType]*kerr.Error{
	acl.Group:           kerr.GroupAuthorizationFailed,
	acl.TransactionalID: kerr.TransactionalIDAuthorizationFailed,
}

// authorize decides for which keys the sender is allowed to know the coordinator. refusal is the error for the keys that are denied.
func (q *coordinatorQuery) authorize(r *server.Request, keys []string) (allowed server.Verdict, refusal *kerr.Error) {
	if !q.keyTypeKnown {
		return nil, nil // there is nothing to protect: find answers each key of an unknown type with an error
	}
	resource := q.coordinator.KeyResource
	if resource != acl.Cluster {
		return r.Authorize(acl.Describe, resource, keys...), keyRefusals[resource]
	}
	// The keys are share-partitions. Only brokers may ask for their coordinator.
	if !r.AuthorizeCluster(acl.ClusterAction) {
		return make(server.Verdict, len(keys)), kerr.ClusterAuthorizationFailed // each decision is zero, which denies the key
	}
	return nil, nil
}

func isShareKey(key string) bool {
	_, ok := state.ParseKey(key)
	return ok
}

func noCoordinator(key string, code int16) kmsg.FindCoordinatorResponseCoordinator {
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorMessage: stringPtr(""), ErrorCode: code}
}

func (q *coordinatorQuery) find(ctx context.Context, key string) kmsg.FindCoordinatorResponseCoordinator {
	c := noCoordinator(key, kerr.CoordinatorNotAvailable.Code)
	switch {
	case q.keyType == shareCoordinator && (!q.keyTypeKnown || !isShareKey(key)): // the version is too old, or the key is malformed
		c.ErrorCode = kerr.InvalidRequest.Code
	case q.keyTypeKnown:
		if leader, e, found := q.leader(ctx, key); found {
			c.ErrorCode = 0
			c.NodeID = leader
			c.Host = e.Host
			c.Port = e.Port
		}
	default:
		c.ErrorCode = kerr.InvalidRequest.Code
		c.ErrorMessage = stringPtr(errorText(kerr.InvalidRequest.Code))
	}
	return c
}

// leader returns the broker that coordinates a key, and its endpoint on the request's listener.
func (q *coordinatorQuery) leader(ctx context.Context, key string) (id int32, e cluster.Endpoint, found bool) {
	tp := protocol.TopicPartition{Topic: q.coordinator.Topic}
	if _, exists := q.snapshot.Topic(tp.Topic); !exists && !q.triedCreation {
		q.triedCreation = true
		q.snapshot = q.h.create(ctx, q.request, tp.Topic, q.coordinator.AwaitLoaded)
	}
	if _, exists := q.snapshot.Topic(tp.Topic); !exists {
		return -1, e, false
	}
	var err error
	tp.Partition, err = q.coordinator.PartitionFor(ctx, key)
	if err != nil {
		q.h.logFailure("a coordinator cannot be found", tp.Topic, err)
		return -1, e, false
	}
	p, known := q.snapshot.Partition(tp)
	if !known {
		return -1, e, false
	}
	_, e, found = reachable(q.snapshot, p.Leader, q.listener)
	return p.Leader, e, found
}

// create creates a coordinator's topic, and returns the newest snapshot. It waits a short time for the topic to get leaders, and
// for this broker to load the partitions that it leads. Otherwise the client's next request would fail.
func (h *findCoordinator) create(
	ctx context.Context, r *server.Request, topic string, awaitLoaded func(context.Context),
) *cluster.Snapshot {
	var awaitedTopics newTopics
	err := h.creator.create(ctx, topic, &awaitedTopics)
	// Two errors are harmless: the topic exists already but is not known here yet, or another request is creating it.
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		h.logFailure("cannot create a coordinator topic; clients cannot use this coordinator until the topic exists", topic, err)
	}
	return h.creator.await(ctx, r, awaitedTopics, awaitLoaded)
}

func (h *findCoordinator) logFailure(what, topic string, err error) {
	if h.failures.Allow() {
		h.log.Warn(what, "topic", topic, "err", err)
	}
}
