package integration

import (
	"errors"
	"html"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
)

func (o *operator) setting(topic, name, want string) {
	o.t.Helper()
	values, err := admin.TopicResource(topic).Describe(o.t.Context(), o.client)
	if err != nil || values.Text(name) != want {
		o.t.Fatalf("%s is %q, want %q: %v", name, values.Text(name), want, err)
	}
}

func (o *operator) recreate(topic string) {
	o.t.Helper()
	o.must(o.admin.DeleteTopic(o.t.Context(), topic))
	settle()
	o.createTopic(topic, 1, nil)
	settle()
}

func (s shown) omits(parts ...string) shown {
	s.t.Helper()
	for _, part := range parts {
		if strings.Contains(html.UnescapeString(s.body), part) {
			s.t.Fatalf("the page has %q: %s", part, text(s.body))
		}
	}
	return s
}

func TestDialogEditsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "ssl.key.password=hush", "gracchus.remote.url=file://"+t.TempDir(), "rlmm.config.remote.log.metadata.topic.num.partitions=1"),
			func(cfg *console.Config) {
				cfg.TopicDefaults = func() []config.Entry { return []config.Entry{{Name: "segment.ms", Value: "604800000"}} }
			})
		o.createTopic("orders", 1, map[string]*string{"retention.ms": new("-1"), "segment.ms": new("7200000")})
		o.produce(nil, &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-2 * time.Hour)}, &kgo.Record{Topic: "orders"})
		const edit = "/actions/edit-setting?topic=orders&name="
		form := o.open(edit + "retention.ms")
		form.submit("value", "soon").says(409, "Nothing has changed", "retention.ms takes milliseconds")
		o.open(edit+"cleanup.policy").submit("value", "soon").says(409, "Nothing has changed", "Invalid value soon")
		form.submit("reset", "1").says(200, "deletes older records", "To confirm")
		shorter := form.submit("value", "3600000").says(200, "1 record beyond the new retention", "To confirm, type orders")
		stale := form.submit("value", "1")
		shorter.submit("confirmation", "order").says(400, "does not match")
		o.setting("orders", "retention.ms", "-1")
		shorter.submit("confirmation", "orders").says(200, "The setting is changed")
		stale.submit("confirmation", "orders").says(409, "somebody else", "Now 3600000")
		form.submit("value", "2").says(409, "somebody else")
		o.setting("orders", "retention.ms", "3600000")
		o.setting("orders", "segment.ms", "7200000")
		o.logged("topic=orders setting=retention.ms old=-1 new=3600000")
		o.open(edit+"segment.ms").submit("reset", "1").omits("To confirm").submit().says(200, "is changed")
		o.setting("orders", "segment.ms", "604800000")
		o.open(edit+"remote.storage.enable").submit("value", "true").says(200, "cannot be switched off", "To confirm")

		o.commit(1, "orders")
		o.open("/actions/edit-setting?topic=__consumer_offsets&name=cleanup.policy").submit("value", "delete").says(400, "belongs to the brokers")
		const ofBroker = "/actions/edit-setting?broker=1&name="
		o.open(ofBroker+"ssl.key.password").says(400, "is a secret").omits("hush")
		o.open(ofBroker+"sasl.enabled.mechanisms").says(400, "needs a restart")
		o.open(ofBroker+"message.max.bytes").submit("value", "10").says(200, "own topics", "To confirm")
		o.open(edit+"segment.ms").submit("value", "1").says(200, "sooner deletes", "To confirm")
		o.createTopic("in", 1, map[string]*string{"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": new("orders"), "gracchus.relay.route.orders": new("#")})
		settle()
		o.open("/actions/edit-setting?topic=in&name=gracchus.relay.route.orders").submit("reset", "1").says(200, "from in to orders also applies to pending records", "To confirm")
		o.open(ofBroker+"log.retention.bytes").submit("value", "1000000", "scope", "All brokers").submit("confirmation", "all brokers").says(200, "is changed")
		settle()
		o.setting("orders", "retention.bytes", "1000000")
		o.open(edit + "retention.bytes").omits("Use the default")
		form = o.open(ofBroker + "log.retention.bytes")
		form.submit("reset", "1").says(400, "No value is set for broker 1")
		form.submit("reset", "1", "scope", "All brokers").omits("To confirm").submit().says(200, "is changed")
		settle()
		o.setting("orders", "retention.bytes", "-1")
	})
}

func TestDialogsDeleteOnlyWhatTheyShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1"))
		o.createQueue()
		o.open("/actions/delete-topic?topic=dlq.jobs").says(200, "dlq.jobs 1 2", "dead letter topic of queue workers, and has 2 letters")
		for _, action := range []string{"delete-topic", "delete-records", "add-partitions"} {
			o.open("/actions/"+action+"?topic=__consumer_offsets").says(400, "belongs to the brokers")
		}
		form := o.open("/actions/delete-records?topic=jobs")
		for _, wrong := range [][3]string{
			{"", "", "Choose what"}, {"All records", "1", "Choose what"}, {"Before a time", "", "not a time"}, {"Before a time", "2100-01-01", "not a time"},
			{"Before an offset", "-1", "not an offset"}, {"Before an offset", "3", "ends before"}, {"Before a time", "7d", "no such records"},
		} {
			form.submit("which", wrong[0], "value", wrong[1]).says(400, wrong[2])
		}
		trim := form.submit("which", "All records").says(200, "deletes 2 records")
		o.produce(nil, &kgo.Record{Topic: "jobs", Value: []byte("later")})
		trim.submit("confirmation", "jobs").says(200, "deleted 2 records")
		o.has("jobs", "0 =later []")

		o.commit(1, "jobs")
		group := o.open("/actions/delete-group?id=billing").says(200, "jobs 0 1")
		o.commit(2, "jobs")
		group.submit("confirmation", "billing").says(409, "somebody else", "jobs 0 2").submit("confirmation", "billing").says(200, "is deleted")
		o.committed(map[string]int64{})
		const odd = " a/..\u202e<b>"
		o.must(nil, o.admin.CommitAllOffsets(t.Context(), odd, kadm.OffsetsList{{Topic: "jobs", At: 1}}.Offsets()))
		o.open("/group?id="+url.QueryEscape(odd)).click("Delete the group").submit("confirmation", `" a/..\u202e<b>"`).says(200, "is deleted")

		old, err := admin.Metadata(t.Context(), o.client, "jobs")
		o.must(old, err)
		topic := o.open("/actions/delete-topic?topic=jobs")
		o.recreate("jobs")
		results, err := admin.DeleteTopics(t.Context(), o.client, []string{"jobs"}, map[string][16]byte{"jobs": old.Topics[0].TopicID})
		if !errors.Is(results["jobs"], kerr.UnknownTopicID) {
			t.Fatalf("the deletion by an old id gives %v, %v", results, err)
		}
		topic = topic.submit("confirmation", "jobs").says(409, "somebody else")
		topic.submit("confirmation", "jobs", "token", "a.b").says(403, "not valid")
		topic.submit("confirmation", "jobs", "plan", "unknown").says(409, "has expired")
		for range 2 { // a double click
			topic.submit("confirmation", "jobs").says(200, "The topic is deleted")
		}
	})
}

func TestDialogsOfUsersAndQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.open("/acls").says(200, "no authorizer").omits("Add ACLs")
		o.open("/rights").says(200, "everybody may do everything")
		const name = "a+b/c== <i>"
		form := o.open("/users").click("Add a user")
		fields := []string{"name", name, "mechanism", "SCRAM-SHA-256", "password", "hush", "again"}
		form.submit(append(fields, "hushh")...).says(400, "twice").omits("hush")
		first, second := form.submit(append(fields, "hush")...).omits("hush"), form.submit(append(fields, "hush")...)
		first.submit().says(200, "is added")
		second.submit().says(400, "exists already")
		o.open("/users").click("Delete").submit("confirmation", name).click("Show the users").says(200, "There are no users")
		if strings.Contains(o.log.String(), "hush") {
			t.Errorf("the log has a password: %s", o.log)
		}

		form = o.open("/quotas").click("Add quotas")
		form.submit("producer_byte_rate", "NaN").says(409, "is no limit")
		form.submit("producer_byte_rate", "1000000").says(200, "A default applies to all").submit()
		form.submit("user", "<default>", "producer_byte_rate", "2000000", "consumer_byte_rate", "3").submit()
		form.submit("user", "<default>", "producer_byte_rate", "1").says(400, "already")
		o.open("/quotas?q=2000000").click("Edit").submit("producer_byte_rate", "2000000").submit("confirmation", "user <default>")
		o.open("/quotas").says(200, "user (default) Produce, bytes/s: 1000000", "user <default> Produce, bytes/s: 2000000")
		o.open("/quotas?q=1000000").click("Remove").submit("confirmation", "user (default)").click("Show the quotas").says(200, "1 quota", "user <default>")
		form.click("IP address").submit("ip", "192.0.2.1", "connection_creation_rate", "5").submit().click("Show the quotas").says(200, "ip 192.0.2.1 Connections/s: 5")
	})
}

func TestDialogsOfACLsAndRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true", "super.users=User:root"))
		add := func(fields ...string) shown {
			usual := []string{"principal", "User:bob", "permission", "Allow", "host", "*", "type", "Topic", "name", "shop.eu", "operation", "Read"}
			return o.open("/actions/add-acls").submit(append(usual, fields...)...)
		}
		for _, wrong := range [][3]string{
			{"principal", "bob", "write User:bob"}, {"principal", "user:bob", "matches no client"}, {"host", "10.0.0.0/33", "no valid network"},
			{"name", "shop.*", "is a wildcard only"}, {"name", "", "name of a resource"}, {"operation", "ClusterAction", "has no effect"},
		} {
			add(wrong[:2]...).says(400, wrong[2])
		}
		add("name", "shop.", "match", "Names that begin with it", "principal", "User:*").says(200, "first ACL").submit("confirmation", "User:*")
		add("operation", "Write", "host", "192.0.2.1").omits("first ACL").submit()
		add("permission", "Deny").submit("confirmation", "User:bob")
		add("name", "private", "principal", "User:eve").submit("confirmation", "User:eve")
		o.open("/rights?principal=bob").says(200, "“private” Any host Nothing", "“shop.eu” 192.0.2.1 Write, Describe Topic “shop.eu” Other hosts Describe Topic",
			"Begins with “shop.” Any host Read, Describe Topic All others Any host Read, Write")
		o.open("/rights?principal=bob&type=Topic&name=shop.us").says(200, "may also create any topic", "Allowed Topic “shop.us” Any host Read, Describe The narrowest").omits("Deny")
		o.open("/rights?principal=root").says(200, "is a super user").omits("Nothing")

		// Each of two ACLs is not the last one, until the other has gone.
		add("name", "private").submit()
		ofBob, ofEve := o.open("/acls?q=private").click("Remove"), o.open("/acls?q=eve").click("Remove").omits("no ACL is left")
		ofBob.submit("confirmation", "User:bob").says(200, "is removed")
		ofEve.submit("confirmation", "User:eve").says(409, "no ACL is left")
		o.open("/acls").says(200, "4 ACLs")

		add("type", "Cluster", "operation", "Describe", "principal", "User:ANONYMOUS").says(200, "locks you out").submit("confirmation", "User:ANONYMOUS")
		o.open("/rights?principal=root").says(200, "only what the ACLs say").omits("is a super user")
	})
}
