package checkup

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// checkNetworkACLs checks the ACLs whose host is a network, such as 10.0.0.0/8. Such an ACL matches no client if it is malformed, or on
// a broker that does not support networks.
func (e *examination) checkNetworkACLs(ctx context.Context) (o outcome) {
	const what = "ACLs for networks"
	ctx, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	all, err := admin.AllACLs(ctx, e.Client.Broker(int(e.reached[0])))
	if errors.Is(err, kerr.SecurityDisabled) { // without an authorizer, no ACL applies
		return o
	}
	o.skip(what, err)
	named := lists.Filter(all, func(a admin.ACL) bool { return acl.NamesNetwork(a.Host) })
	if len(named) == 0 {
		return o
	}
	report := admin.ACLSnapshot(acl.Policy{}, named).ReportNetworks()
	o.add(diagnose.MalformedNetworkACLs(report))
	ignoring, _, err := admin.BrokersIgnoringNetworks(ctx, e.Client, e.reached)
	o.skip(what, err)
	o.add(diagnose.IgnoredNetworkACLs(report, ignoring))
	return o
}
