package diagnose

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// IgnoredNetworkACLs returns a problem if ACLs name networks, and some brokers ignore those.
func IgnoredNetworkACLs(acls acl.NetworkReport, brokers []int32) []Problem {
	all := slices.Concat(acls.Denies, acls.Allows)
	if len(all) == 0 || len(brokers) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckIgnoredNetworkACLs,
		What: fmt.Sprintf("%s no client on %s. There such a Deny stops nobody, and such an Allow lets nobody in.",
			number(len(all), "ACL for a network matches", "ACLs for networks match"), BrokerNames(brokers)),
		Do: "Run Gracchus on these brokers. Until then, add ACLs for single addresses.",
	}.affecting(all)}
}

// MalformedNetworkACLs returns a problem if stored ACLs have a malformed network.
func MalformedNetworkACLs(acls acl.NetworkReport) []Problem {
	if len(acls.Malformed) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckMalformedNetworkACLs,
		What:  number(len(acls.Malformed), "ACL has", "ACLs have") + " a malformed network, so no client matches.",
		Do:    "Add ACLs with a network such as 10.0.0.0/8, and remove these with gracchus acl remove.",
	}.affecting(acls.Malformed)}
}

// NetworkACLsBeforeGracchus returns the problems of ACLs for networks that have no effect yet, and will get one.
func NetworkACLsBeforeGracchus(acls acl.NetworkReport) (all []Problem) {
	add := func(names []string, permission acl.Permission, effect string) {
		if len(names) == 0 {
			return
		}
		all = append(all, Problem{
			Level: Warning,
			Check: CheckNetworkACLs,
			What: fmt.Sprintf("%s a network, which the present brokers ignore. With this release, such an ACL %s.",
				number(len(names), permission.String()+" names", permission.String()+" ACLs name"), effect),
			Do: "Remove those that you do not want, before you replace the first broker.",
		}.affecting(names))
	}
	add(acls.Allows, acl.Allow, "grants its operation to its principal from every address of the network")
	add(acls.Denies, acl.Deny, "stops its principal at every address of the network")
	return all
}

// NetworkACLsBeforeKafka returns a problem if ACLs name networks, because Kafka 3.9 ignores those.
func NetworkACLsBeforeKafka(acls acl.NetworkReport) []Problem {
	all := slices.Concat(acls.Denies, acls.Allows)
	if len(all) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Failure,
		Check: CheckNetworkACLsLost,
		What: number(len(all), "ACL names", "ACLs name") +
			" a network. On Kafka 3.9 such a Deny stops nobody, and such an Allow lets nobody in.",
		Do: "Replace them by ACLs for single addresses, or by a firewall.",
	}.affecting(all)}
}
