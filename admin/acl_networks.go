package admin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds the brokers that ignore networks in ACLs, and says what that means for a change. Such a broker stores an ACL
// for a network, but matches no client with it.

func hasNetwork(acls []ACL) bool {
	return slices.ContainsFunc(acls, func(a ACL) bool { return acl.IsNetwork(a.Host) })
}

// BrokersIgnoringNetworks asks some brokers whether they enforce ACLs for networks. It returns those that do not, and those that
// have not responded. err is the error of the first silent one.
func BrokersIgnoringNetworks(ctx context.Context, client *kgo.Client, brokers []int32) (ignoring, silent []int32, err error) {
	versions, errs := AskAll(brokers, func(id int32) (*kmsg.ApiVersionsResponse, error) { return Versions(ctx, client.Broker(int(id))) })
	for i, id := range brokers {
		switch {
		case errs[i] != nil:
			silent = append(silent, id)
		case feature.ClusterEnforcesNetworks(versions[i]): // this covers the silent brokers too
			return nil, nil, nil
		case !feature.BrokerEnforcesNetworks(versions[i]):
			ignoring = append(ignoring, id)
		}
	}
	return ignoring, silent, firstNonNil(errs)
}

// brokersThatMayIgnoreNetworks returns the running brokers that are not known to enforce ACLs for networks.
func brokersThatMayIgnoreNetworks(ctx context.Context, client *kgo.Client, from kmsg.Requestor) []int32 {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	metadata, err := Brokers(ctx, from)
	if err != nil {
		return nil // no broker responds, so the change itself fails
	}
	ignoring, silent, _ := BrokersIgnoringNetworks(ctx, client, BrokerIDs(metadata)) // silent has the brokers whose requests failed
	return slices.Sorted(slices.Values(append(ignoring, silent...)))
}

func ignoredNetworkWarnings(brokers []int32) []string {
	if len(brokers) == 0 {
		return nil
	}
	return []string{"ACLs for networks need Kafka 4.4 or the feature " + feature.ACL + ", which " + diagnose.BrokerNames(brokers) +
		" did not announce; there such a Deny stops nobody, and such an Allow lets nobody in"}
}

// reviewIgnoredNetworks warns if some brokers ignore networks. It also looks for a lock-out that happens only on those brokers.
func (r *aclReviewer) reviewIgnoredNetworks(c ACLChange) {
	if len(r.IgnoringNetworks) == 0 {
		return
	}
	// Review the change again, as those brokers see it.
	older := r.Authorizer
	older.Policy.IgnoreNetworks = true
	there := newACLReviewer(c, older)
	there.reviewLockouts()
	isWorseThere := there.Lockout > r.Lockout
	if isWorseThere {
		r.ACLReview = there.ACLReview
	}
	if isWorseThere || hasNetwork(r.added) {
		r.Warnings = append(r.Warnings, ignoredNetworkWarnings(r.IgnoringNetworks)...)
	}
}
