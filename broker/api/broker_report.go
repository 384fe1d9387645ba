package api

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Reporter writes the broker's reports about itself: *reporter.Reporter.
type Reporter interface {
	Report(q report.Query, mayDescribe func(acl.ResourceType, string) bool) any
}

// reportQuery returns the report that a request asks for. Such a request asks for nothing else, so it cannot
// multiply the work. Before version 4, a value cannot be longer than 32 KiB.
func (h *describeConfigs) reportQuery(req *kmsg.DescribeConfigsRequest) (q report.Query, ok bool) {
	if h.reporter == nil || !req.IsFlexible() || len(req.Resources) != 1 {
		return q, false
	}
	resource := &req.Resources[0]
	if resource.ResourceType != kmsg.ConfigResourceTypeBroker || len(resource.ConfigNames) != 1 {
		return q, false
	}
	return report.Parse(resource.ConfigNames[0])
}

// report returns a report as a read-only setting of the broker.
func (h *describeConfigs) report(r *server.Request, resource *kmsg.DescribeConfigsRequestResource, q report.Query) ([]config.Entry, error) {
	var refusal *kerr.Error
	switch {
	case q.Kind == report.Topic && !r.Authorize(acl.Describe, acl.Topic, q.Name).Allows(0):
		refusal = kerr.TopicAuthorizationFailed
	case q.Kind == report.Group && !r.Authorize(acl.Describe, acl.Group, q.Name).Allows(0),
		q.Kind == report.Queue && !r.Authorize(acl.DescribeConfigs, acl.Group, q.Name).Allows(0):
		refusal = kerr.GroupAuthorizationFailed
	}
	if refusal != nil {
		return nil, apierror.New(refusal, "%s", errorText(refusal.Code))
	}
	if err := h.checkBrokerID(resource.ResourceName); err != nil {
		return nil, err
	}
	value, err := json.Marshal(h.reporter.Report(q, func(t acl.ResourceType, name string) bool { return r.Allows(acl.Describe, t, name) }))
	if err != nil {
		return nil, err
	}
	return []config.Entry{readOnlyEntry(resource.ConfigNames[0], string(value), "")}, nil
}
