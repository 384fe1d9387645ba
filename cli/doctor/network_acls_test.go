package doctor

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestNetworkACLsInMigrations(t *testing.T) {
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "localhost:1"})
	if err != nil {
		t.Fatal(err)
	}
	znode := func(permission, host string) []byte {
		return []byte(`{"version":1,"acls":[{"principal":"User:a","permissionType":"` + permission + `","operation":"Read","host":"` + host + `"}]}`)
	}
	znodes := map[string][]byte{
		"/kafka-acl/Topic":                     nil,
		"/kafka-acl/Topic/one":                 znode("Allow", "10.0.0.1"),
		"/kafka-acl/Topic/t":                   znode("Allow", "10.0.0.0/8"),
		"/kafka-acl/Topic/typo":                znode("Deny", "10.0.0.0/80"),
		"/kafka-acl-extended/prefixed/Group/g": znode("Deny", "::/0"),
	}
	const (
		allow     = ": Allow Read for User:a from 10.0.0.0/8 on Literal Topic t"
		deny      = ": Deny Read for User:a from ::/0 on Prefixed Group g"
		malformed = "malformed-network-acls: Deny Read for User:a from 10.0.0.0/80 on Literal Topic typo"
	)
	var kafka, current zkmeta.BrokerRegistration
	current.Features = map[string]zkmeta.FeatureRange{feature.ACL: {Max: 1}}
	for name, c := range map[string]struct {
		other   zkmeta.BrokerRegistration
		toKafka bool
		want    []string
	}{
		"from Kafka": {kafka, false, []string{malformed, "network-acls" + allow, "network-acls" + deny}},
		"finished":   {current, false, []string{malformed}},
		"to Kafka":   {current, true, []string{malformed, "network-acls-lost" + deny, "network-acls-lost" + allow}},
	} {
		m := &migration{Report: &Report{}, znodes: znodes, cfg: MigrationConfig{Settings: settings, ToKafka: c.toKafka}}
		m.examineNetworkACLs([]zkmeta.BrokerRegistration{current, c.other})
		if got := affectedByCheck(m.Problems); !slices.Equal(got, c.want) || len(m.Skipped) > 0 {
			t.Errorf("%s: got %q, want %q; skipped %q", name, got, c.want, m.Skipped)
		}
	}
}

func affectedByCheck(problems []diagnose.Problem) (all []string) {
	for _, p := range problems {
		for _, name := range p.Affected {
			all = append(all, p.Check.String()+": "+name)
		}
	}
	return all
}
