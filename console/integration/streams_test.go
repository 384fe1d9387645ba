package integration

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
)

// startForStreams starts a broker that assigns tasks at once, and whose members stay without heartbeats.
func startForStreams(t *testing.T, properties ...string) *operator {
	return withActions(startCluster(t, append(properties,
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0",
		"group.streams.session.timeout.ms=3600000", "group.streams.max.session.timeout.ms=3600000")...))
}

// thread returns a member of the group app, which counts the topic orders.
func thread(process, id string) *admintest.StreamsMember {
	return &admintest.StreamsMember{Group: "app", ID: id, ProcessID: process, Topology: admintest.CountingTopology("app", "orders")}
}

// heartbeat sends one heartbeat for each member. Their client id is that of thread t1 of process p1.
func (o *operator) heartbeat(members ...*admintest.StreamsMember) {
	o.t.Helper()
	client, err := o.connect(o.t.Context(), "", "", kgo.ClientID("app-p1-t1"))
	o.must(client, err)
	defer client.Close()
	for _, m := range members {
		o.must(nil, m.Heartbeat(o.t.Context(), client))
	}
	settle()
}

// heartbeats lets members send enough heartbeats to reach their targets.
func (o *operator) heartbeats(members ...*admintest.StreamsMember) {
	o.t.Helper()
	for range 4 {
		o.heartbeat(members...)
	}
}

func TestStreamsGroupShowsItsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startForStreams(t, "group.streams.num.standby.replicas=1")
		o.createTopic("orders", 1, nil)
		o.produce(nil, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"})
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		o.must(nil, o.admin.CommitAllOffsets(t.Context(), "app", offsets))
		o.open("/group?id=app").says(200, "Protocol classic").omits("Settings")

		first, second := thread("p1", "a"), thread("p10", "b")
		first.Endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "one.example", Port: 7070}
		o.heartbeats(first)
		page := o.open("/group?id=app").says(200, "State Stable Lag 2 Instances 1 Members 1 Tasks 2 Moving tasks 0 Protocol streams",
			"p1 one.example:7070", "2 0_0 1_0 – 0 1")
		page.click("Tasks").says(200, "0_0 2 one.example:7070 t1 – orders partition 0", "1_0 – one.example:7070 t1 – app-repartition partition 0")
		page.click("Partitions").says(200, "orders 0 1 3 2").omits("app-changelog")
		page.click("Topology").says(200, "0 orders source 1", "1 app-repartition repartition 1", "1 app-changelog changelog 1").
			click("<bdi>app-changelog</bdi>").says(200, "Groups that read it")
		o.open("/groups").says(200, "app Stable streams streams 1 2")
		o.open("/topic?name=orders").says(200, "app Streams Stable 1 2")

		// The first member does not hear that it must give up a task.
		o.heartbeats(second)
		o.open("/group?id=app").says(200, "State Rebalancing", "Instances 2").omits("Moving tasks</dt><dd>0")
		o.open("/group?id=app&view=tasks").click("Moving").says(200, "one.example:7070 Gives it up t1 p10 Gets it next app-p1-t1")

		// It hears that, and does not confirm it.
		o.heartbeat(first)
		o.open("/group?id=app").says(200, "p1 Behind one.example:7070", "p10 from")
		o.open("/group?id=app&view=members").says(200, "Behind a one.example:7070", "app-p1-t1 b p10")

		o.heartbeats(first, second)
		o.open("/group?id=app").says(200, "State Stable", "Moving tasks 0").omits("Behind")
		o.open("/group?id=app&view=tasks&moving=1").says(200, "No task is moving.")
		rows := text(o.open("/group?id=app&view=tasks&q=repartition").says(200, "1 of 2 tasks").body)
		if !strings.Contains(rows, "one.example:7070 t1 p10 app-p1-t1") && !strings.Contains(rows, "p10 app-p1-t1 one.example:7070 t1") {
			t.Errorf("the stateful task must be active in one instance, and a standby in the other: %s", rows)
		}
		o.open("/group?id=app&view=members&instance=p1").says(200, "1 member", "app-p1-t1 a one.example:7070").omits("p10").
			click("Show all instances").says(200, "2 members", "app-p1-t1 b p10")
	})
}

func TestStreamsGroupSaysWhyItIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startForStreams(t)
		member := thread("p1", "a")
		o.heartbeats(member)
		page := o.open("/group?id=app").says(200, "Settings Failure The streams group is not ready", "orders", "Create the source topics", "State Not ready")
		page.click("Topology").says(200, "is not ready", "0 orders source Missing").omits("/topic?name=orders")
		page.click("Tasks").says(200, "No tasks are known.")
		o.open("/groups").says(200, "app Not ready streams")
		o.open("/problems").says(200, "The streams group is not ready")
		o.open("/").says(200, "The streams group is not ready")

		o.createTopic("orders", 2, nil)
		o.createTopic("app-repartition", 2, nil)
		o.createTopic("app-changelog", 5, nil)
		o.heartbeats(member)
		o.open("/group?id=app").says(200, "is not ready", "app-changelog", "delete its internal topics")
		o.open("/topic?name=orders").says(200, "app Streams Not ready 0")

		o.must(o.admin.DeleteTopic(t.Context(), "app-changelog"))
		o.heartbeats(member)
		o.open("/group?id=app").says(200, "State Stable", "Tasks 4").omits("is not ready")
	})
}

func TestActionsOnAStreamsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startForStreams(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
			"listeners=PLAINTEXT://"+address+",SASL_PLAINTEXT://broker.example:9093", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`)
		allow := func(b *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
			o.must(o.admin.CreateACLs(t.Context(), b.Allow("User:alice").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)))
			settle()
		}
		o.createTopic("orders", 1, nil)
		member := thread("p1", "a")
		o.heartbeats(member)
		o.request("POST", "/login", url.Values{"user": {"alice"}, "password": {"secret"}, "to": {"/topics"}}).says(200, "alice")
		allow(kadm.NewACLs().Topics("orders").Groups("app"), kadm.OpDescribe, kadm.OpDescribeConfigs)
		o.open("/group?id=app").says(403, "uses a topic that the ACLs do not allow").omits("app-changelog")
		allow(kadm.NewACLs().Topics("*"), kadm.OpRead)
		o.open("/group?id=app").offers()
		o.open("/configuration?group=app").offers()
		allow(kadm.NewACLs().Groups("app"), kadm.OpRead, kadm.OpDelete, kadm.OpAlterConfigs)
		o.open("/group?id=app&view=tasks").offers("delete-group", "reset-offsets")

		o.open("/group?id=app").click("Settings").says(200, "streams.num.standby.replicas 0").omits("consumer.session", "share.").offers("edit-setting")
		o.open("/configuration?queue=app").says(200, "share.").omits("streams.num", "consumer.session")
		o.open("/configuration?group=app&q=standby").click("Edit").says(200, "of group app").submit("value", "1").submit().
			says(200, "The setting is changed").click("Show the settings").says(200, "streams.num.standby.replicas 1 This group")

		allow(kadm.NewACLs().Topics("app-changelog"), kadm.OpDelete)
		o.open("/actions/delete-topic?topic=app-changelog").says(200, "streams group app")
		o.open("/actions/reset-offsets?id=app").submit("to", "earliest", "topic", "orders").says(409, "stop them first")
		o.open("/actions/delete-group?id=app").says(400, "Stop all members first")
		o.must(nil, member.Leave(t.Context(), o.client))
		o.open("/actions/reset-offsets?id=app").submit("to", "earliest", "topic", "orders").says(200, "keeps its state", "app-changelog").
			submit("confirmation", "app").says(200, "The offsets are reset")
		o.open("/group?id=app&view=tasks").says(200, "0_0 0 Nobody")
		o.open("/actions/delete-group?id=app").says(200, "gracchus topic delete app-changelog app-repartition").
			submit("confirmation", "app").says(200, "The group is deleted")
		o.open("/group?id=app").says(404)
		o.open("/configuration?group=app").says(200, "applies only while", "consumer.session.timeout.ms", "streams.num.standby.replicas 1")
	})
}

// One member has 1,000 tasks, and a long process id. Then 100 other instances wait for them.
func TestPagesOfALargeStreamsGroupStaySmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startForStreams(t)
		o.createTopic("orders", 8, nil)
		long := strings.Repeat("<é>", 80)
		var subtopologies []admintest.Subtopology
		for i := range 125 {
			subtopologies = append(subtopologies, admintest.Subtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: []string{"orders"}})
		}
		first := &admintest.StreamsMember{Group: "app", ID: "first", ProcessID: long, Topology: subtopologies}
		o.heartbeats(first)
		for i := range 100 {
			m := admintest.StreamsMember{Group: "app", ID: fmt.Sprint("m", i), ProcessID: fmt.Sprint("p", i), Topology: subtopologies}
			o.must(nil, m.Heartbeat(t.Context(), o.client))
		}
		for view, parts := range map[string][]string{
			"":         {"Instances 101", "Tasks 1,000", "1_3 and 988 more", "Page 1 of 2"},
			"tasks":    {"1,000 tasks", "Page 1 of 10"},
			"members":  {"101 members", "Page 1 of 2"},
			"topology": {"125 topics", "Page 1 of 2"},
		} {
			page := o.open("/group?id=app&view="+view).says(200, parts...).omits(long)
			if rows := strings.Count(page.body, `scope="row"`); rows != 100 || len(page.body) > 300_000 {
				t.Errorf("the view %q has %d rows and %d bytes", view, rows, len(page.body))
			}
		}
		o.open("/group?id=app").click("and 988 more").says(200, "Only the instance <é>", "1,000 tasks").click("Last").says(200, "124_7")
	})
}
