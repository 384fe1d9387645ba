package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the reports about who a sender is and which access policy applies.

// maxIdentityReports is how many calls of identityReport may wait for another broker at a time.
const maxIdentityReports = 4

// asksOnlyForReport reports whether a request names one resource and one setting. Expensive reports require this, so that
// one request cannot ask for them many times.
func (res *describedResource) asksOnlyForReport() bool {
	return len(res.req.Resources) == 1 && len(res.ConfigNames) == 1
}

// whoAmIReportRights lets every client ask who it is.
func whoAmIReportRights(res *describedResource) (reportAccess, error) {
	if !res.asksOnlyForReport() {
		return useUsualCheck, nil
	}
	return grantOnlyReport, nil
}

// policyReportRights needs DESCRIBE_CONFIGS or ALTER on the cluster. A user with ALTER could grant itself DESCRIBE_CONFIGS
// anyway.
func policyReportRights(res *describedResource) (reportAccess, error) {
	if !res.asksOnlyForReport() {
		return useUsualCheck, nil
	}
	if !res.sender.AllowsCluster(acl.DescribeConfigs) && !res.sender.AllowsCluster(acl.Alter) {
		return 0, errorAsInKafka(kerr.ClusterAuthorizationFailed)
	}
	return grantOnlyReport, nil
}

func (res *describedResource) senderIdentity() accessstatus.Client {
	return accessstatus.Client{Principal: res.sender.Principal.String(), Host: acl.Host(res.sender.ClientHost)}
}

func whoAmIReport(res *describedResource) any { return res.senderIdentity() }

// policyReport has the super users, and says whether resources without ACLs are open to everyone.
func policyReport(res *describedResource) any {
	cfg := res.settings.Broker().Authorizer
	policy := accessstatus.Policy{AllowUnlisted: cfg.AllowUnlisted, Sender: res.senderIdentity()}
	for _, p := range cfg.SuperUsers {
		policy.SuperUsers = append(policy.SuperUsers, p.String())
	}
	return policy
}

// identityReport says as which principal this broker logs in at other brokers, on each listener between brokers. It also says
// whether tiered storage is on.
func identityReport(res *describedResource) (value any) {
	if res.ownLogins == nil || !res.asksOnlyForReport() {
		return nil
	}
	// res.ownLogins finds that out by asking the next broker in the cluster's list, which may be asking this one at the same time. So
	// the request yields while it waits, to let other DescribeConfigs requests run. identitySlots limits how many wait.
	res.sender.Yield(func() {
		if err := res.identitySlots.Acquire(res.ctx); err != nil {
			return
		}
		defer res.identitySlots.Release()
		value = accessstatus.Broker{Logins: res.ownLogins(res.ctx), Tiered: res.tiering != nil}
	})
	return value
}
