package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// BenchmarkACLs produces and fetches without an authorizer, and with one that has ten thousand ACLs.
func BenchmarkACLs(b *testing.B) {
	changed := map[acl.Pattern][]acl.Entry{}
	for i := range 10_000 {
		p := acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: fmt.Sprintf("topic-%d", i)}
		if i%20 == 0 {
			p.Kind = acl.Prefixed
		}
		changed[p] = []acl.Entry{{Principal: protocol.User(fmt.Sprint("u", i%50)), Host: acl.Any, Operation: acl.Write, Permission: acl.Allow}}
	}
	for _, p := range []acl.Pattern{{Type: acl.Topic, Kind: acl.Literal, Name: "t"}, {Type: acl.Cluster, Kind: acl.Literal, Name: acl.ClusterName}} {
		changed[p] = []acl.Entry{{Principal: protocol.Anonymous, Host: acl.Any, Operation: acl.All, Permission: acl.Allow}}
	}
	snapshot := acl.NewSnapshot(acl.Policy{}).With(changed)
	for _, c := range []struct {
		name string
		acls func() *acl.Snapshot
	}{{"without", nil}, {"with", func() *acl.Snapshot { return snapshot }}} {
		w := newWorldWithin(b, server.Config{ACLs: c.acls})
		w.lead("t", 1, 0)
		w.produce("t", 0, batch(1, 100))
		produce, fetch := produceOne("t", 0, 1, batch(1, 100)), fetchOne("t", 0, 0)
		fetch.Topics[0].Partitions[0].PartitionMaxBytes = 1
		b.Run("produce/"+c.name, func(b *testing.B) {
			for b.Loop() {
				call[*kmsg.ProduceResponse](w, 9, produce)
			}
		})
		b.Run("fetch/"+c.name, func(b *testing.B) {
			for b.Loop() {
				call[*kmsg.FetchResponse](w, 12, fetch)
			}
		})
	}
}
