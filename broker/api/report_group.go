package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the reports about share groups that brokers request from each other.

// groupReportRights allows only brokers to ask, which it recognizes by the right CLUSTER_ACTION. This check replaces the
// usual one, so the brokers' user needs no right on the group.
func groupReportRights(res *describedResource) (reportAccess, error) {
	if !res.sender.AllowsCluster(acl.ClusterAction) {
		return 0, errorAsInKafka(kerr.ClusterAuthorizationFailed)
	}
	return grantOnlyReport, nil
}

// groupReport has the members and topics of a share group. Only a coordinator that has loaded its groups gives it.
func groupReport(res *describedResource) any {
	allowsLongValues := res.req.IsFlexible() // before version 4, the first flexible one, a value cannot be longer than 32 KiB
	if res.shareGroups == nil || !allowsLongValues {
		return nil
	}
	g, err := res.shareGroups.Report(res.ResourceName)
	if err != nil {
		return nil
	}
	return g
}

// claimReport handles a claim: another broker asks this one to give a member of a share group no records for a few seconds. That broker
// can then give the member a record while it holds no other. The claim is encoded in the name of the setting, and the result is its
// value.
func claimReport(res *describedResource) any {
	if res.shares == nil || !res.asksOnlyForReport() {
		return nil
	}
	claim, ok := sharestatus.ParseClaim(res.ConfigNames[0])
	if !ok {
		return nil
	}
	return res.shares.Claim(res.ResourceName, claim)
}
