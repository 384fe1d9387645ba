package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// AllowEveryone is the setting that opens the resources without an ACL.
const AllowEveryone = "allow.everyone.if.no.acl.found"

// Authorizer has what the review of an ACL change needs besides the ACLs: the authorizer's settings, and the principals of the user
// and of the brokers.
type Authorizer struct {
	// HasPolicyAndAuthor is true if a broker has reported Policy and Author. Kafka does not report them.
	// Policy is then a guess: it has no super users, and its AllowUnlisted is the result of MayAllowEveryone.
	HasPolicyAndAuthor bool
	Policy             acl.Policy          // the super users, and allow.everyone.if.no.acl.found (AllowUnlisted)
	Author             accessstatus.Client // who makes the change
	Brokers            BrokerLogins        // empty unless the change affects a resource that brokers need
	// IgnoringNetworks has the brokers on which an ACL for a network may match nobody. It is empty unless the change involves such an ACL.
	IgnoringNetworks []int32
}

// ReadAuthorizer reads what the review of a change needs. It leaves unknown what the brokers do not report. from is the
// broker to ask, or [BootstrapFirst] for any broker.
func ReadAuthorizer(ctx context.Context, client *kgo.Client, from kmsg.Requestor, change ACLChange) Authorizer {
	a, err := ReadPolicy(ctx, from)
	if err != nil { // for example, the broker is Kafka; find out at least the one setting that any broker can show
		a = Authorizer{Policy: acl.Policy{AllowUnlisted: MayAllowEveryone(ctx, client)}}
	} else if change.concernsBrokers() {
		a.Brokers = ReadBrokerLogins(ctx, client, from)
	}
	if hasNetwork(change.Add) || hasNetwork(change.Present) {
		a.IgnoringNetworks = brokersThatMayIgnoreNetworks(ctx, client, from)
	}
	return a
}

// ReadPolicy asks a broker for the settings of its authorizer, and who the client is. It needs DescribeConfigs or Alter on the cluster.
func ReadPolicy(ctx context.Context, from kmsg.Requestor) (Authorizer, error) {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	const anyBroker = ""
	reports := report.Ask[accessstatus.Policy](ctx, from.Request, kmsg.ConfigResourceTypeBroker, accessstatus.PolicyName, anyBroker)
	got := reports[anyBroker]
	if got.Err != nil {
		return Authorizer{}, got.Err
	}
	a := Authorizer{HasPolicyAndAuthor: true, Policy: acl.Policy{AllowUnlisted: got.Report.AllowUnlisted}, Author: got.Report.Sender}
	for _, name := range got.Report.SuperUsers {
		a.Policy.SuperUsers = append(a.Policy.SuperUsers, principalOf(name))
	}
	return a, nil
}

// MayAllowEveryone reports whether resources without ACLs may be open. In doubt it returns true: after an error, and if
// AllowEveryone is set but its value is hidden, as it is by Kafka.
func MayAllowEveryone(ctx context.Context, client *kgo.Client) bool {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	metadata, err := Brokers(ctx, client)
	if err != nil || len(metadata.Brokers) == 0 {
		return true
	}
	id := metadata.Brokers[0].NodeID
	found, err := BrokerSettings(ctx, client.Broker(int(id)), id, AllowEveryone)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(found, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return c.Name == AllowEveryone && !strings.EqualFold(text.OrEmpty(c.Value), "false")
	})
}

// principalOf parses a principal. Unlike protocol.ParsePrincipal, it also accepts those that brokers store although no client
// can have them, such as "User:".
func principalOf(text string) protocol.Principal {
	kind, name, _ := strings.Cut(text, ":")
	return protocol.Principal{Type: kind, Name: name}
}
