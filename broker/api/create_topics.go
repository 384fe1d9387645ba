package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// clusterMetadataTopic is KRaft's metadata log. The name is reserved.
const clusterMetadataTopic = "__cluster_metadata"

// The approximate sizes of a topic in a response, in bytes: with its configuration, and with only an error.
const (
	describedTopicBytes = 1700
	refusedTopicBytes   = 120
)

// maxDescribedTopics limits how many topics in a response come with their configuration. A request
// can create any number of topics, and their configurations take much more memory than the request.
const maxDescribedTopics = 10_000

// createTopics creates topics. Only the controller serves this request, as Kafka's clients expect.
func (h *topicHandlers) createTopics(
	ctx context.Context, r *server.Request, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse,
) error {
	wanted, places, visible := h.screenNewTopics(r, req, resp)
	if len(wanted) == 0 {
		return nil
	}
	validateOnly := req.ValidateOnly && r.Header.Version >= 1
	const firstVersionWithQuotaError = 6 // the first version whose clients know THROTTLING_QUOTA_EXCEEDED
	mutationQuota := beginMutationQuota(r, firstVersionWithQuotaError)
	results := h.topics.Create(mutationQuota.Context(ctx), wanted, time.Duration(req.TimeoutMillis)*time.Millisecond, validateOnly)
	r.Throttle(mutationQuota.Throttle())
	r.Expect(createTopicsResponseBytes(len(req.Topics), results))
	h.describeCreated(resp, results, places, visible)
	return nil
}

// screenNewTopics gives resp an entry for each topic of the request, and refuses the topics that must not be created. It returns
// the others as wanted, and their indexes in resp as places. visible says for each index whether the sender may see the topic's
// configuration.
func (h *topicHandlers) screenNewTopics(
	r *server.Request, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse,
) (wanted []topics.CreateRequest, places []int, visible server.Verdict) {
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(req.Topics))
	_, isController := h.controller.Active()
	mentions := make(map[string]int, len(req.Topics))
	for i := range req.Topics {
		mentions[req.Topics[i].Topic]++
	}
	var creatable server.Verdict
	if isController {
		name := func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic }
		mayCreateAnyTopic := r.AllowsCluster(acl.Create)
		if !mayCreateAnyTopic {
			creatable = authorizeAll(r, acl.Create, acl.Topic, req.Topics, name)
		}
		visible = filterAll(r, acl.DescribeConfigs, acl.Topic, req.Topics, name)
	}
	rightsForRelays := relayRights(r)
	for i := range req.Topics {
		t, out := &req.Topics[i], &resp.Topics[i]
		*out = kmsg.NewCreateTopicsResponseTopic()
		out.Topic = t.Topic
		switch {
		case !isController:
			out.ErrorCode = kerr.NotController.Code
		case t.Topic == clusterMetadataTopic:
			h.refuseCreation(out, invalidRequest("Creation of internal topic __cluster_metadata is prohibited."))
		case mentions[t.Topic] > 1:
			h.refuseCreation(out, invalidRequest("Found multiple entries for this topic."))
			out.ConfigErrorCode = configErrorCode(visible.Allows(i))
		case !creatable.Allows(i):
			h.refuseCreation(out, apierror.New(kerr.TopicAuthorizationFailed, "Authorization failed."))
			out.ConfigErrorCode = configErrorCode(visible.Allows(i))
		default:
			wanted = append(wanted, createRequest(t, rightsForRelays))
			places = append(places, i)
		}
	}
	return wanted, places, visible
}

// createTopicsResponseBytes estimates the size of a response with topicCount topics. results are those of the attempted creations.
func createTopicsResponseBytes(topicCount int, results []topics.CreateResult) int {
	createdCount := 0
	for i := range results {
		if results[i].Err == nil {
			createdCount++
		}
	}
	describedCount := min(createdCount, maxDescribedTopics)
	return describedCount*describedTopicBytes + (topicCount-describedCount)*refusedTopicBytes
}

// describeCreated writes the results of the creations to resp.
func (h *topicHandlers) describeCreated(
	resp *kmsg.CreateTopicsResponse, results []topics.CreateResult, places []int, visible server.Verdict,
) {
	// All topics without settings of their own share one list.
	defaultConfigs := sync.OnceValue(func() []kmsg.CreateTopicsResponseTopicConfig { return h.createdConfigs(nil) })
	createdSoFar := 0
	for i := range results {
		res, out := &results[i], &resp.Topics[places[i]]
		if res.Err != nil {
			out.TopicID = res.ID // zero, unless the topic was created and only the wait for it has timed out
			h.refuseCreation(out, res.Err)
			continue
		}
		createdSoFar++
		if !visible.Allows(places[i]) { // as in Kafka, the response then also omits the id and the size of the topic
			out.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
			out.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
			continue
		}
		out.TopicID = res.ID
		out.NumPartitions = res.Partitions
		out.ReplicationFactor = res.ReplicationFactor
		switch {
		case createdSoFar > maxDescribedTopics: // the topic exists, and only its configuration is left out
			out.ConfigErrorCode = kerr.PolicyViolation.Code
		case len(res.Configs) > 0:
			out.Configs = h.createdConfigs(res.Configs)
		default:
			out.Configs = defaultConfigs()
		}
	}
}

// configErrorCode returns the ConfigErrorCode of a topic: 0 if the sender may see its configuration.
func configErrorCode(visible bool) int16 {
	if visible {
		return 0
	}
	return kerr.TopicAuthorizationFailed.Code
}

func createRequest(t *kmsg.CreateTopicsRequestTopic, rights topics.RelayRights) topics.CreateRequest {
	c := topics.CreateRequest{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor, Rights: rights}
	if len(t.ReplicaAssignment) > 0 {
		c.Assignment = make(map[int32][]int32, len(t.ReplicaAssignment))
		for _, a := range t.ReplicaAssignment {
			c.Assignment[a.Partition] = a.Replicas
		}
	}
	for _, o := range t.Configs {
		c.Configs = append(c.Configs, topics.ConfigOp{Name: o.Name, Value: o.Value})
	}
	return c
}

func (h *topicHandlers) refuseCreation(out *kmsg.CreateTopicsResponseTopic, err error) {
	out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
	out.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
}

// createdConfigs returns the topic's configuration: its overrides, and the defaults of all other settings.
func (h *topicHandlers) createdConfigs(overrides map[string]string) (out []kmsg.CreateTopicsResponseTopicConfig) {
	for _, e := range h.settings.DescribeTopic(overrides) {
		c := kmsg.CreateTopicsResponseTopicConfig{Name: e.Name, ReadOnly: e.ReadOnly, Source: int8(e.Source), IsSensitive: e.Sensitive}
		if !e.Null {
			c.Value = stringPtr(e.Value)
		}
		out = append(out, c)
	}
	return out
}
