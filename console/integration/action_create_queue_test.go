package integration

import (
	"errors"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
)

// queueHas checks settings of a queue. Names and values come in turn.
func (o *operator) queueHas(name string, settings ...string) {
	o.t.Helper()
	values, err := admin.GroupResource(name).Describe(o.t.Context(), o.client)
	o.must(values, err)
	for pair := range slices.Chunk(settings, 2) {
		if got := values.Text(pair[0]); got != pair[1] {
			o.t.Errorf("%s of queue %s is %q, want %q", pair[0], name, got, pair[1])
		}
	}
}

func (o *operator) lacksTopic(name string) {
	o.t.Helper()
	if _, err := admin.TopicResource(name).Describe(o.t.Context(), o.client); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		o.t.Errorf("topic %s: got %v, want that it does not exist", name, err)
	}
}

const sevenWaits = "1s, 2s, 3s, 4s, 5s, 1m, 1d"

func TestDialogCreatesAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1"))
		o.createTopic("mails", 1, map[string]*string{"flush.messages": new("1")})
		o.produce(nil, &kgo.Record{Topic: "mails"})
		o.commit(1, "mails")
		form := o.open("/queues").click("Create a queue")
		form.submit("topics", "mails").says(400, "needs a name")
		form.submit("name", "q").says(400, "needs a topic")
		form.submit("name", "billing", "topics", "mails").says(409, "is a consumer group")
		for _, wrong := range []struct {
			field, value string
			status       int
			says         string
		}{
			{"retry", "10", 400, "Waits before a retry:"}, {"lock", "soon", 400, "Time for a job:"}, {"ttl", "-1d", 400, "Give up jobs older than:"},
			{"deliveries", "99", 409, "must be less than"}, {"order", "fifo", 409, "none, key"}, {"replicas", "2", 409, "larger than available brokers"},
			{"topics", "a/b", 400, "name of a topic"}, {"topics", "dlq.q", 400, "its own dead letters"}, {"topics", "__consumer_offsets", 409, "has no jobs"},
			{"settings", "errors.deadletterqueue.topic.name=dlq.x", 400, "sets already"}, {"settings", "share.auto.offset.reset=latest", 400, "itself"},
		} {
			form.submit("name", "q", "topics", "jobs", "letters", "copy", wrong.field, wrong.value).says(wrong.status, wrong.says)
		}

		fields := []string{"name", "mailers", "topics", "mails, urgent", "priority", "urgent", "retry", sevenWaits, "letters", "copy", "ttl", "7d"}
		preview := form.submit(fields...).says(200, "Create topic urgent 1 partition, 1 replica, the leaders of mails",
			"Create dead letter topic dlq.mailers", "flush.messages=1", "fails 8 times, or a worker rejects it, it goes to the topic dlq.mailers",
			"Warning: the delivery limit of queue mailers rises from 5 to 8")
		stale := form.submit("name", "mailers", "topics", "mails", "ttl", "1s")
		o.lacksTopic("urgent")
		preview.omits("To confirm").submit().says(200, "The queue is created").click("Show the queue").says(200, "mails", "urgent")
		stale.submit().says(409, "somebody else")
		o.queueHas("mailers", "share.delivery.count.limit", "8", "gracchus.retry.backoff.ms", "1000,2000,3000,4000,5000,60000,86400000",
			"gracchus.message.ttl.ms", "604800000", "gracchus.prefetch", "auto", "share.record.lock.duration.ms", "300000",
			"share.isolation.level", "read_committed", "errors.deadletterqueue.copy.record.enable", "true")
		o.setting("dlq.mailers", "errors.deadletterqueue.group.enable", "true")
		o.logged(`has changed the cluster" action=create-queue`, "group=mailers topics=mails,urgent", "created dead letter topic dlq.mailers")

		form.submit("name", "mailers", "topics", "mails", "ttl", "1h").says(200, "exists already", "gives up older jobs", "To confirm, type mailers")
		form.submit("name", "late", "topics", "mails", "start", "new").submit().says(200, "is created")
		for queue, want := range map[string]int64{"mailers": 0, "late": 1} {
			offsets, err := admin.GroupOffsets(t.Context(), o.admin, admin.Group{Name: queue, Type: admin.ShareGroup})
			if got := offsets["mails"][0].At; err != nil || got != want {
				t.Errorf("queue %s begins at %d, want %d: %v", queue, got, want, err)
			}
		}

		const edit = "/actions/edit-setting?queue=late&name="
		o.open(edit+"gracchus.retry.backoff.ms").submit("value", sevenWaits).says(200, "share.delivery.count.limit 5 8", "rises from 5 to 8").submit().says(200)
		o.queueHas("late", "share.delivery.count.limit", "8")
		o.open(edit+"errors.deadletterqueue.topic.name").submit("value", "dlq.late").says(200, "wait until topic dlq.late exists")
	})
}

func TestDialogCreatesARelayTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.createTopic("old", 1, nil)
		form := o.open("/relays").click("Create a relay topic")
		for _, wrong := range []struct {
			field, value string
			status       int
			says         string
		}{
			{"name", "", 400, "Enter a name"}, {"name", "old", 409, "is not a relay topic"}, {"routes", "out", 400, "TARGET=CONDITION"},
			{"routes", "a=x\r\na=y", 400, "two routes"}, {"routes", "in=#", 400, "its own copies"}, {"delay", "10", 400, "Delay:"},
			{"settings", "retention.ms=7d", 400, "needs retention.ms=-1"}, {"settings", "colour=red", 409, "colour"},
		} {
			form.submit("name", "in", "routes", "out=#", wrong.field, wrong.value).says(wrong.status, wrong.says)
		}
		form.submit("name", "in").says(200, "Warning: relay topic in has no route")

		fields := []string{"name", "in", "routes", "out=#\r\n\r\nold = order.*.eu\r\n", "delay", "30s", "checks", "allow", "partitions", "2",
			"settings", "max.message.bytes=2MiB"}
		preview := form.submit(fields...).says(200, "Create topic in.checks 2 partitions", "Create relay topic in 2 partitions",
			"Topic old is weaker than relay topic in")
		o.lacksTopic("out")
		preview.submit().says(200, "The relay topic is created").click("Show the relay topic").says(200, "order.*.eu")
		o.setting("in", "gracchus.relay.delay.ms", "30000")
		o.setting("in.failed", "max.message.bytes", "2097152")
		o.logged(`has changed the cluster" action=create-relay`, "topic=in", "gracchus.relay.route.out=#", "created topic out")
		form.submit(fields...).says(400, "exists already")
		form.submit("name", "in", "routes", "out=other").says(409, "exists already, but")
	})
}

func TestCreatingNeedsTheRightsOfTheCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
			"listeners=PLAINTEXT://"+address+",SASL_PLAINTEXT://broker.example:9093", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			"share.coordinator.state.topic.num.partitions=1"))
		allow := func(b *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
			o.must(o.admin.CreateACLs(t.Context(), b.Allow("User:alice").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)))
			settle()
		}
		allow(kadm.NewACLs().Topics("*"), kadm.OpCreate, kadm.OpDescribe)
		allow(kadm.NewACLs().Groups("q"), kadm.OpAlterConfigs, kadm.OpDescribe)
		o.request("POST", "/login", url.Values{"user": {"alice"}, "password": {"secret"}, "to": {"/topics"}}).says(200, "alice")
		queue := func() shown {
			return o.open("/actions/create-queue").submit("name", "q", "topics", "jobs", "letters", "copy")
		}
		relay := func() shown { return o.open("/actions/create-relay").submit("name", "in", "routes", "jobs=#") }
		queue().says(403, "WRITE on")
		relay().says(403, "READ on")
		allow(kadm.NewACLs().Topics("dlq.q", "jobs", "in.failed"), kadm.OpWrite)
		queue().says(403, "READ on")
		o.lacksTopic("jobs")
		o.logged(`has failed" action=create-queue user=User:alice`, `has failed" action=create-relay user=User:alice`)

		allow(kadm.NewACLs().Topics("jobs", "in").Groups("q"), kadm.OpRead)
		queue().submit().says(200, "is created")
		relay().submit().says(200, "is created")
	})
}
