package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// membersReportRights allows only brokers to ask. Their user need not have any right to the group.
func membersReportRights(q *describedResource) (applies bool, err error) {
	if !q.r.FilterCluster(acl.ClusterAction) {
		return true, withKafkaText(kerr.ClusterAuthorizationFailed)
	}
	return true, nil
}

// membersReport has the ids of a share group's members. Only a coordinator that has loaded its groups gives it.
func membersReport(q *describedResource) any {
	if q.shareGroups == nil || !q.req.IsFlexible() { // before version 4, a value cannot be longer than 32 KiB
		return nil
	}
	described, err := q.shareGroups.Describe(q.ResourceName)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	ids := make([][]byte, len(described.Members))
	for i, m := range described.Members {
		ids[i] = []byte(m.ID)
	}
	return ids
}
