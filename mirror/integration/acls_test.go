package integration

import (
	"cmp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func (s *site) enforceACLs() {
	s.properties["super.users"] = "User:ANONYMOUS"
	s.restartWith("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer")
}

func writeACL(permission acl.Permission, kind acl.ResourceType, name string) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: kind, Kind: acl.Literal, Name: name},
		Entry: acl.Entry{Principal: acl.Everyone, Host: acl.Any, Operation: acl.Write, Permission: permission}}
}

func (s *site) addACLs(list ...acl.Binding) {
	s.Helper()
	s.must(cmp.Or(s.broker.Parts().ACLs.Create(s.Context(), list)...))
}

// expectACLs waits for some rounds, and checks which resources have ACLs.
func (s *site) expectACLs(want string) {
	s.Helper()
	rounds()
	var names []string
	for _, p := range s.broker.Parts().ACLs.Snapshot().Patterns(&acl.Filter{Type: acl.AnyType, Kind: acl.AnyKind}) {
		names = append(names, p.Name)
	}
	if got := strings.Join(names, " "); got != want {
		s.Fatalf("there are ACLs for %q, want %q", got, want)
	}
}

func (s *site) refuseACLs(mirror, want string) {
	s.Helper()
	if err := mirrors.Store(s.Context(), s.client, mirror, nil, map[string]string{mirrorconfig.ACLs: "true"}); err == nil || !strings.Contains(err.Error(), want) {
		s.Fatalf("got %v, want %q", err, want)
	}
}

func TestMirrorACLs(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		target.refuseACLs("old", "no authorizer")
		target.enforceACLs()
		target.addACLs(writeACL(acl.Allow, acl.Topic, "own"))
		target.follow(source, mirrorconfig.ACLs, "true")
		target.expectObstacle("the source has no authorizer")
		source.enforceACLs()
		target.expectACLs("own")
		target.expectObstacle("lists no ACLs")
		if d := target.mirror().Diagnosis(); len(d.Stopped) != 1 {
			t.Errorf("doctor gets %+v", d)
		}
		source.addACLs(writeACL(acl.Allow, acl.Topic, "*"), writeACL(acl.Deny, acl.Group, "g"),
			writeACL(acl.Allow, acl.TransactionalID, "x"), writeACL(acl.Allow, acl.Cluster, acl.ClusterName))
		target.expectACLs("* g x")
		target.expectObstacle("")

		other := target.switcher()
		other.Mirror = "other"
		target.must(mirrors.Store(t.Context(), target.client, "other", nil, map[string]string{mirrorconfig.ClusterID: source.broker.Info().ClusterID}))
		target.refuseACLs("other", "only one mirror")
		source.stop()
		target.must(other.EndACLs(t.Context()))
		source.start()
		source.addACLs(writeACL(acl.Deny, acl.Topic, "t"))
		target.expectACLs("* g x")
		target.failOver()
		target.refuseACLs("old", "promoted topics")
		target.refuseACLs("other", "promoted topics")
	})
}

func TestMirrorCopiesNetworks(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.enforceACLs()
		target.enforceACLs()
		network := writeACL(acl.Deny, acl.Topic, "network")
		network.Host = "10.0.0.0/8"
		source.addACLs(network, writeACL(acl.Allow, acl.Topic, "*"))
		target.follow(source, mirrorconfig.ACLs, "true")
		target.expectACLs("* network")
		target.expectObstacle("")

		malformed := writeACL(acl.Deny, acl.Topic, "malformed")
		malformed.Host = "10.0.0.0/33"
		source.addACLs(malformed)
		target.expectACLs("* network")
		target.expectObstacle("cannot store or enforce")
	})
}

// The broker still believes that the mirror has the setting.
func TestMirrorACLsEndUnnoticed(t *testing.T) {
	for name, end := range map[string]func(*site){
		"switch without a pause": (*site).failOver,
		"late notification": func(s *site) {
			s.must(s.broker.Parts().ZK.Configs.Update(s.Context(), zkmeta.DefaultConfig(zkmeta.BrokerEntities), func(values map[string]string) error {
				delete(values, mirrorconfig.Setting("old", mirrorconfig.ACLs))
				return nil
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSites(t, nil, func(t *testing.T, source, target *site) {
				source.enforceACLs()
				target.enforceACLs()
				target.follow(source, mirrorconfig.ACLs, "true")
				end(target)
				source.addACLs(writeACL(acl.Deny, acl.Topic, "t"))
				target.expectACLs("")
			})
		})
	}
}
