package config

import (
	"reflect"
	"slices"
	"strings"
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

func TestBareZooKeeperURLMovesNoACLs(t *testing.T) {
	given := map[string]string{"zookeeper.connect": "h:1", "zookeeper.url": "i:2"}
	if _, report, err := Parse(given); err != nil || !slices.Equal(report.Unknown, []string{"zookeeper.url"}) {
		t.Errorf("without an authorizer: unknown properties %q, error %v", report.Unknown, err)
	}

	given["authorizer.class.name"] = aclAuthorizer
	if _, _, err := Parse(given); err == nil || !strings.Contains(err.Error(), "rename it to authorizer.zookeeper.url") {
		t.Errorf("with an authorizer: error %v, want a refusal", err)
	}

	given["zookeeper.url"] = "h:1"
	if s, _, err := Parse(given); err != nil || s.Broker().Authorizer.ZooKeeper != nil {
		t.Errorf("with the address of the cluster: error %v, want the ACLs in the cluster's ZooKeeper", err)
	}

	given["zookeeper.url"] = "i:2"
	given["authorizer.zookeeper.url"] = "j:3"
	if s, _, err := Parse(given); err != nil || !slices.Equal(s.Broker().Authorizer.ZooKeeper.Servers, []string{"j:3"}) {
		t.Errorf("with both names: error %v, want the ACLs at j:3", err)
	}
}
