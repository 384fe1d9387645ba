package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// createPartitions adds partitions to topics. Only the controller serves this request.
func (h *topicHandlers) createPartitions(
	ctx context.Context, r *server.Request, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse,
) error {
	_, active := h.controller.Active()
	// mentions counts how often the request names each topic. A topic that is named several times is refused, and appears in the
	// response only once.
	mentions := make(map[string]int, len(req.Topics))
	for i := range req.Topics {
		mentions[req.Topics[i].Topic]++
	}
	var allowed server.Verdict
	if active {
		allowed = authorizeAll(r, acl.Alter, acl.Topic, req.Topics, func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	}
	var wanted []topics.CreatePartitionsRequest
	var places []int // for each element of wanted, its index in the response
	inResponse := make(map[string]bool, len(mentions))
	for i := range req.Topics {
		t := &req.Topics[i]
		if inResponse[t.Topic] {
			continue
		}
		inResponse[t.Topic] = true
		out := kmsg.CreatePartitionsResponseTopic{Topic: t.Topic}
		switch {
		case !active:
			out.ErrorCode = kerr.NotController.Code
		case mentions[t.Topic] > 1:
			out.ErrorCode = kerr.InvalidRequest.Code
			out.ErrorMessage = stringPtr("Duplicate topic in request.")
		case !allowed.Allows(i):
			out.ErrorCode = kerr.TopicAuthorizationFailed.Code
			out.ErrorMessage = stringPtr("The topic authorization is failed.")
		default:
			e := topics.CreatePartitionsRequest{Name: t.Topic, Count: t.Count}
			for _, a := range t.Assignment {
				e.Assignment = append(e.Assignment, a.Replicas)
			}
			if t.Assignment != nil && e.Assignment == nil {
				e.Assignment = [][]int32{} // an empty list differs from null, which lets the broker choose
			}
			wanted = append(wanted, e)
			places = append(places, len(resp.Topics))
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(wanted) == 0 {
		return nil
	}
	// The new partitions count towards the quota controller_mutation_rate. From version 3 on, a request over the quota is refused.
	// Earlier versions are only throttled.
	const firstVersionWithQuotaError = 3
	mutationQuota := beginMutationQuota(r, firstVersionWithQuotaError)
	timeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	errs := h.topics.CreatePartitions(mutationQuota.Context(ctx), wanted, timeout, req.ValidateOnly)
	r.Throttle(mutationQuota.Throttle())
	for i, err := range errs {
		out := &resp.Topics[places[i]]
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
	}
	return nil
}
