package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the reports on the broker itself.

// brokerQuery parses the name of the requested setting as a report.Query, which asks for the broker's problems, its
// clients, or the history of its metrics. ok is false if the request is no such query.
func brokerQuery(res *describedResource) (query report.Query, ok bool) {
	if res.reporter == nil || !res.mayGetLargeReport() {
		return query, false
	}
	return report.ParseQuery(res.ConfigNames[0])
}

// brokerReportRights checks the right to the topic, group or queue of a query, and that the query is for this broker. Other queries
// need no right here, because brokerReport leaves out what the client may not describe.
func brokerReportRights(res *describedResource) (reportAccess, error) {
	query, ok := brokerQuery(res)
	if !ok {
		return useUsualCheck, nil
	}
	allowed := func(op acl.Operation, t acl.ResourceType) bool {
		return authorizeOne(res.sender, op, t, query.Name)
	}
	switch {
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
