package config

import (
	"reflect"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestAuthorizer(t *testing.T) {
	given := map[string]string{
		"zookeeper.connect": "h:1/kafka", "authorizer.class.name": " " + aclAuthorizer, "super.users": "User:a; User:CN=b,O=c:d;;user:x;", "allow.everyone.if.no.acl.found": "TRUE",
	}
	s, report, err := Parse(given)
	if err != nil {
		t.Fatal(err)
	}
	want := Authorizer{Enabled: true, AllowUnlisted: true, AuditMaxBytes: 1 << 30, SuperUsers: []protocol.Principal{protocol.User("a"), protocol.User("CN=b,O=c:d"), {Type: "user", Name: "x"}}}
	if got := s.Broker().Authorizer; !reflect.DeepEqual(got, want) {
		t.Errorf("authorizer %+v", got)
	}
	if len(report.Unknown) != 0 || len(report.Ignored) != 0 || len(report.Warnings) != 1 {
		t.Errorf("report %+v", report)
	}
	// Kafka does not know these properties, so it hides their values.
	for _, e := range s.DescribeBroker() {
		if e.Name == "super.users" && (!e.Sensitive || !e.Null || e.Type != 0) || e.Name == "authorizer.class.name" && e.Value != aclAuthorizer {
			t.Errorf("%+v", e)
		}
	}

	given["authorizer.zookeeper.url"], given["authorizer.zookeeper.session.timeout.ms"] = "i:2", "7000"
	s, report, err = Parse(given)
	if err != nil || len(report.Unknown) != 0 {
		t.Fatal(report, err)
	}
	cluster, own := s.Broker().ZooKeeper, s.Broker().Authorizer.ZooKeeper
	if own == nil || !slices.Equal(own.Servers, []string{"i:2"}) || own.Chroot != "" || own.SessionTimeout == cluster.SessionTimeout || !slices.Equal(cluster.Servers, []string{"h:1"}) {
		t.Errorf("ZooKeeper of the ACLs %+v, of the cluster %+v", own, cluster)
	}

	_, report, err = Parse(map[string]string{"zookeeper.connect": "h:1", "super.users": "User:a"})
	if err != nil || len(report.Warnings) != 1 {
		t.Errorf("without an authorizer: %+v, %v", report, err)
	}
}

// As in Kafka, only the name with the prefix "authorizer." moves the ACLs. The start warns of the other one.
func TestBareZooKeeperURLMovesNoACLs(t *testing.T) {
	s, report, err := Parse(map[string]string{"zookeeper.connect": "h:1", "zookeeper.url": "i:2", "authorizer.class.name": aclAuthorizer})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(report.Unknown, []string{"zookeeper.url"}) {
		t.Errorf("the unknown properties are %q, want zookeeper.url", report.Unknown)
	}
	if z := s.Broker().Authorizer.ZooKeeper; z != nil {
		t.Errorf("the ACLs are at %q, want them in the cluster's ZooKeeper", z.Servers)
	}
}
