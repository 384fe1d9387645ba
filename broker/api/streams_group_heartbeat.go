package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// streamsGroupHeartbeat is the only request of a member of a streams group (KIP-1071). With it the member joins with its
// topology, leaves, says which tasks it has, and learns which tasks it should have.
func (h *streamsGroupHandlers) streamsGroupHeartbeat(ctx context.Context, r *server.Request) error {
	// unsupported is the message about a field of the request that the broker does not support, or "".
	q, unsupported, err := readStreamsHeartbeat(ctx, r)
	if err != nil {
		return err
	}
	var result group.StreamsHeartbeatResult
	if refusal := h.checkHeartbeat(r, q, unsupported); refusal != nil {
		result.Err = refusal
	} else {
		result, err = h.heartbeat(ctx, r, q)
		if err != nil {
			return err // the connection has ended, so there is no response
		}
	}
	resp := streamsResponse{StreamsHeartbeatResult: result}
	if result.Err == nil {
		resp.memberID = q.MemberID
	} else {
		resp.errorCode, resp.errorMessage = h.codes.withMessage(result.Err)
	}
	if resp.errorCode == kerr.UnsupportedVersion.Code {
		h.logUnsupported(q.Group)
	}
	r.Send(resp.encode(r.NewResponse()))
	return nil
}

// heartbeat passes a request to the coordinator, and creates the internal topics that the group lacks. An error for the member
// is in the result. The returned error means that the connection has ended, which cancels ctx.
func (h *streamsGroupHandlers) heartbeat(
	ctx context.Context, r *server.Request, q *group.StreamsHeartbeatRequest,
) (group.StreamsHeartbeatResult, error) {
	resultIfStopping := group.StreamsHeartbeatResult{Err: kerr.NotCoordinator}
	result, err := await(ctx, r, resultIfStopping, func(respond func(group.StreamsHeartbeatResult)) {
		h.groups.StreamsHeartbeat(q, respond)
	})
	if len(result.MissingTopics) > 0 {
		h.creator.create(ctx, r, q.Group, result.MissingTopics, result.Interval)
		// The status about missing topics also tells the member why their creation has failed, if it has.
		for i, status := range result.Status {
			result.Status[i].Detail = h.creator.detail(q.Group, status)
		}
	}
	return result, err
}

// logUnsupported logs why a member gets UNSUPPORTED_VERSION. Kafka Streams replaces the message of that error by its own,
// so only the broker's log can show the reason.
func (h *streamsGroupHandlers) logUnsupported(group string) {
	if !h.refusals.Allow() {
		return
	}
	// The error has two causes: this broker's settings turn streams groups off, or else the cluster lacks the feature.
	reason := "not all brokers of the cluster support streams.version"
	if !h.groups.ServesStreamsGroups() {
		reason = "group.coordinator.rebalance.protocols lacks streams"
	}
	h.log.Warn("refused a member of a streams group", "group", loglimit.Shorten(group), "reason", reason)
}

// checkHeartbeat makes the checks that come before those of the coordinator, in Kafka's order. unsupported is the message
// about an unsupported field of the request, or "".
func (h *streamsGroupHandlers) checkHeartbeat(r *server.Request, q *group.StreamsHeartbeatRequest, unsupported string) error {
	if !h.groups.ServesStreamsGroups() {
		return kerr.UnsupportedVersion
	}
	if !authorizeOne(r, acl.Read, acl.Group, q.Group) {
		return kerr.GroupAuthorizationFailed
	}
	if q.Topology != nil {
		if err := checkTopologyTopics(r, q.Topology.Topics()); err != nil {
			return err
		}
	}
	if unsupported != "" {
		return invalidRequest("%s", unsupported)
	}
	return nil
}

// checkTopologyTopics refuses a topology with reserved or invalid topic names, or with topics that the sender may not
// describe.
func checkTopologyTopics(r *server.Request, names []string) error {
	isReserved := func(name string) bool { return coordinators.IsInternalTopic(name) || name == clusterMetadataTopic }
	if reserved := lists.Filter(names, isReserved); len(reserved) > 0 {
		return apierror.New(kerr.StreamsInvalidTopology,
			"Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(reserved, ","))
	}
	isInvalid := func(name string) bool { return protocol.ValidateTopicName(name) != nil }
	if invalid := lists.Filter(names, isInvalid); len(invalid) > 0 {
		return apierror.New(kerr.StreamsInvalidTopology, "Topic names %.1000s are not valid topic names.", topology.Summarize(invalid))
	}
	if r.Authorize(acl.Describe, acl.Topic, names...) != nil {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}
