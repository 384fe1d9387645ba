package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the report on the jobs of a share group.

// jobsQuery parses the query, which the client encodes in the name of the requested setting. This report can be large. So ok
// is false unless the request asks for nothing else, and has a version that allows long values.
func jobsQuery(res *describedResource) (query sharestatus.JobsQuery, ok bool) {
	if res.shares == nil || !res.mayGetLargeReport() {
		return query, false
	}
	return sharestatus.ParseJobsQuery(res.ConfigNames[0])
}

// jobsReportRights checks that the client has DESCRIBE_CONFIGS on the group, and DESCRIBE on the topic. A request that is no valid
// query for this report is authorized like any other DescribeConfigs request.
func jobsReportRights(res *describedResource) (reportAccess, error) {
	query, ok := jobsQuery(res)
	switch {
	case !ok:
		return useUsualCheck, nil
	case !authorizeOne(res.sender, acl.DescribeConfigs, acl.Group, res.ResourceName):
		return 0, errorAsInKafka(kerr.GroupAuthorizationFailed)
	case !authorizeOne(res.sender, acl.Describe, acl.Topic, query.Topic):
		return 0, errorAsInKafka(kerr.TopicAuthorizationFailed)
	}
	return grantOnlyReport, nil
}

// jobsReport lists unfinished records of a share group. It names members only to a client that may describe the group.
func jobsReport(res *describedResource) any {
	query, ok := jobsQuery(res)
	if !ok {
		return nil
	}
	var found sharestatus.Jobs
	res.sender.Yield(func() { found = res.shares.Peek(res.ctx, res.ResourceName, &query) })
	if !res.sender.Allows(acl.Describe, acl.Group, res.ResourceName) {
		for i := range found.Jobs {
			found.Jobs[i].Member = ""
		}
		for i := range found.Keys {
			found.Keys[i].First.Member = ""
		}
	}
	return found
}
