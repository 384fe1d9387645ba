package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file computes reports on the broker itself, which DescribeConfigs returns as read-only settings.
// A result of nil means that there is no report. res is one resource of the request. It also has the parts of the broker, such as
// res.reporter, which are nil if the broker lacks them.

// brokerQuery parses the name of the requested setting as a query of package report, which asks for the broker's problems, its
// clients, or the history of its metrics. ok is false if the request is no such query.
func brokerQuery(res *describedResource) (query report.Query, ok bool) {
	if res.reporter == nil || !res.mayGetLargeReport() { // among other things, the request must name exactly one setting
		return query, false
	}
	return report.Parse(res.ConfigNames[0])
}

// brokerReportRights checks the right to the topic, group or queue (share group) of a query, and that the query is for this broker.
// Other queries need no right here, because brokerReport leaves out what the client may not describe.
//
// With grantOnlyReport, the client gets the report and no settings, and needs no DESCRIBE_CONFIGS on the broker. With useUsualCheck
// it needs that right. An error refuses the resource, whatever the first result is.
func brokerReportRights(res *describedResource) (reportAccess, error) {
	query, ok := brokerQuery(res)
	if !ok {
		return useUsualCheck, nil
	}
	allowed := func(op acl.Operation, t acl.ResourceType) bool {
		return authorizeOne(res.sender, op, t, query.Name)
	}
	switch { // errorAsInKafka adds Kafka's message to an error code
	case query.Kind == report.Topic && !allowed(acl.Describe, acl.Topic):
		return useUsualCheck, errorAsInKafka(kerr.TopicAuthorizationFailed)
	case query.Kind == report.Group && !allowed(acl.Describe, acl.Group):
		return useUsualCheck, errorAsInKafka(kerr.GroupAuthorizationFailed)
	case query.Kind == report.Queue && !allowed(acl.DescribeConfigs, acl.Group):
		return useUsualCheck, errorAsInKafka(kerr.GroupAuthorizationFailed)
	}
	return grantOnlyReport, res.checkBrokerID(res.ResourceName)
}

// brokerReport has the broker's problems or its history, as far as the client may describe them.
func brokerReport(res *describedResource) any {
	query, ok := brokerQuery(res)
	if !ok {
		return nil
	}
	return res.reporter.Report(query, func(t acl.ResourceType, name string) bool { return res.sender.Allows(acl.Describe, t, name) })
}

// versionReport has the broker's release. The resource "" gets no report, because it stands for the defaults of the cluster.
func versionReport(res *describedResource) any {
	if res.ResourceName == "" {
		return nil
	}
	return release.Version()
}
