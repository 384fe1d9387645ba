package doctor

import (
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// examineNetworkACLs reports the ACLs whose host is a network, such as 10.0.0.0/8. Kafka 3.9 does not match them, so they gain or lose
// their effect when the brokers are replaced.
func (m *migration) examineNetworkACLs(live []zkmeta.BrokerRegistration) {
	const what = "ACLs for networks"
	if m.cfg.Settings.Broker().Authorizer.ZooKeeper != nil {
		m.skip(what, errors.New("they are in the ZooKeeper of authorizer.zookeeper.url; look for hosts with a slash in gracchus acl list"))
		return
	}
	stored := map[acl.Pattern][]acl.Entry{}
	for path, data := range m.znodes {
		pattern, isACLs := zkmeta.ACLPatternOfPath(path)
		if !isACLs {
			continue
		}
		entries, err := zkmeta.DecodeACLs(pattern, data)
		if err != nil {
			m.skip(what, err)
		}
		stored[pattern] = entries
	}
	report := acl.NewSnapshot(acl.Policy{}).With(stored).ReportNetworks()
	m.Problems = append(m.Problems, diagnose.MalformedNetworkACLs(report)...)
	ignoresNetworks := func(b zkmeta.BrokerRegistration) bool { return b.Features[feature.ACL].Max < 1 }
	switch {
	case m.cfg.ToKafka:
		m.Problems = append(m.Problems, diagnose.NetworkACLsBeforeKafka(report)...)
	case len(live) == 0 || slices.ContainsFunc(live, ignoresNetworks):
		m.Problems = append(m.Problems, diagnose.NetworkACLsBeforeGracchus(report)...)
	}
}
