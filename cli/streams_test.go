package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/doctor"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// useStreamsBroker starts a broker that assigns tasks at once. Its members need no heartbeats.
func useStreamsBroker(t *testing.T) *kgo.Client {
	useBroker(t, "group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0",
		"group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000")
	return newKafkaClient(t)
}

// countingMember returns a member of a process of its own, which reads the topic words.
func countingMember(name, id string) *admintest.StreamsMember {
	return &admintest.StreamsMember{Group: name, ID: id, ProcessID: "process-" + id, Topology: admintest.CountingTopology(name, "words")}
}

// beatUntil sends heartbeats until the group is as wanted.
func beatUntil(t *testing.T, cl *kgo.Client, wanted func(admin.Group) bool, members ...*admintest.StreamsMember) {
	t.Helper()
	poll.UntilNil(t, "the expected state of the group", func() error {
		for _, m := range members {
			if err := m.Heartbeat(t.Context(), cl); err != nil {
				t.Fatal(err)
			}
		}
		if g := admin.DescribeGroup(t.Context(), cl, members[0].Group); !wanted(g) {
			return fmt.Errorf("the group is %+v", g)
		}
		return nil
	})
}

func inState(state string) func(admin.Group) bool {
	return func(g admin.Group) bool { return g.State == state }
}

func leave(t *testing.T, cl *kgo.Client, members ...*admintest.StreamsMember) {
	t.Helper()
	for _, m := range members {
		if err := m.Leave(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
	}
}

// notReadyLines returns what doctor says about streams groups.
func notReadyLines(t *testing.T) string {
	t.Helper()
	var report doctor.Report
	if err := json.Unmarshal([]byte(run(t, "", "doctor", "--json").out), &report); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, p := range report.Problems {
		if p.Check == diagnose.CheckStreamsNotReady {
			lines = append(lines, string(p.Level)+" "+p.Line())
		}
	}
	return strings.Join(lines, "\n")
}

func TestStreamsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := useStreamsBroker(t)
		succeedLine(t, "", "topic create words --partitions 2")
		succeedLine(t, "a\nb\nc\n", "produce words --partition 1")
		succeedLine(t, "", "group reset-offsets app --topic words --to-earliest --execute")
		succeedLine(t, "", "group config app --add-config streams.num.standby.replicas=1").
			tells(t, 0, "group app ignores streams.num.standby.replicas while it has the type classic")
		a, b := countingMember("app", "a"), countingMember("app", "b")
		a.Endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "a.example", Port: 7070}
		beatUntil(t, cl, inState("Stable"), a)

		expect(t, "app\tStable\tstreams\t3\n", "", "group", "list", "--type", "streams", "--lag")
		expect(t, "", "", "group", "list", "--type", "classic,consumer,share")
		expect(t, "app\t0\tsource\twords\t2\napp\t1\trepartition\tapp-repartition\t2\napp\t1\tchangelog\tapp-changelog\t2\n", "",
			"group", "describe", "app", "--topology")
		var partitions []string
		for _, p := range decode[[]group.Described](t, "group", "describe", "app", "--json")[0].Partitions {
			partitions = append(partitions, fmt.Sprint(p.Topic, "-", p.Partition, " ", p.Member.Streams.ProcessID))
		}
		want := []string{"app-repartition-0 process-a", "app-repartition-1 process-a", "words-0 process-a", "words-1 process-a"}
		if !slices.Equal(partitions, want) {
			t.Errorf("the partitions are %q", partitions)
		}
		wantParts(t, succeedLine(t, "", "group describe app").out, "app words 1 0 3 3 a")
		wantParts(t, succeedLine(t, "", "group describe app --members").out, "4 process-a a.example:7070", "0_0,0_1,1_0,1_1")
		wantParts(t, run(t, "", "doctor").out, "1 running streams group has all the topics that it needs.")

		beatUntil(t, cl, inState("Reconciling"), b)
		wantParts(t, succeedLine(t, "", "group describe app --members").out, "[0_0,0_1,1_0,1_1]->[", "0 process-b")
		beatUntil(t, cl, inState("Stable"), a, b)
		members := decode[[]group.Described](t, "group", "describe", "app", "--json")[0].Members
		for i, m := range members {
			other := members[1-i].Streams
			if m.Partitions != 2 || len(m.Streams.StandbyTasks) != 1 || !slices.Contains(other.ActiveTasks, m.Streams.StandbyTasks[0]) {
				t.Errorf("member %s reads %d partitions, and has %+v", m.ID, m.Partitions, m.Streams)
			}
		}

		refused(t, exit.Failed, "group app has 2 members", "group", "reset-offsets", "app", "--all-topics", "--to-latest")
		refused(t, exit.Failed, "group app has members", "group", "delete", "app")
		for _, line := range []string{"group create-queue app --topic words", "group pause app", "group peek app", "consume words --queue app"} {
			refused(t, exit.Failed, "group app is a streams group, and not a queue", strings.Fields(line)...)
		}
		for _, protocol := range []string{"classic", "consumer"} {
			refused(t, exit.Failed, "only its application can join", "consume", "words", "--group", "app", "--group-protocol", protocol)
		}
		succeedLine(t, "", "group config app --max-deliveries 3").tells(t, 0, "ignores share.delivery.count.limit while it has the type streams")
		applyFile(t, "queues: {app: {topics: [words]}}", exit.Failed, "group app exists, and is not a queue")

		leave(t, cl, a, b)
		earliest := succeedLine(t, "", "group reset-offsets app --topic words --to-earliest --execute --json").out
		succeedLine(t, earliest, "group reset-offsets app --from-file - --execute").tells(t, 0, "streams group app keeps its state")
		expect(t, earliest, "", strings.Fields("group reset-offsets app --topic words --to-earliest --json")...)
		succeedLine(t, "", "group reset-offsets app --all-topics --to-latest --execute").tells(t, 0, "streams group app keeps its state")
		expect(t, "app\tEmpty\tstreams\t0\n", "", "group", "list", "--type", "streams", "--lag")
		succeedLine(t, "", "group delete app").tells(t, 0, "run: gracchus topic delete app-changelog app-repartition\n")

		succeedLine(t, "", "group reset-offsets billing --topic words --to-earliest --execute")
		refused(t, exit.Failed, "only a streams group has a topology", "group", "describe", "billing", "--topology")
		refused(t, exit.Usage, "cannot be combined", "group", "describe", "billing", "--topology", "--members")
	})
}

func TestStreamsGroupThatIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := useStreamsBroker(t)
		a := countingMember("app", "a")
		beatUntil(t, cl, inState(admin.NotReady), a)
		expect(t, "app\n", "", "group", "list", "--state", "NotReady", "--quiet")
		succeedLine(t, "", "group describe app").tells(t, 0, "warning: group app: The streams group is not ready", "Source topics words are missing.")
		wantParts(t, succeedLine(t, "", "group describe app --topology").out, "source words 0")
		wantParts(t, notReadyLines(t), "failure app:", "Source topics words are missing. Create the source topics")

		succeedLine(t, "", "topic create words --partitions 2")
		beatUntil(t, cl, inState("Stable"), a)
		if lines := notReadyLines(t); lines != "" {
			t.Errorf("doctor says %s", lines)
		}

		succeedLine(t, "", "topic alter words --partitions 3").tells(t, 0, "streams group app uses topic words")
		beatUntil(t, cl, inState("Stable"), a) // its state is behind the repartition topic
		if lines := notReadyLines(t); lines != "" {
			t.Errorf("after the source has grown, doctor says %s", lines)
		}
		succeedLine(t, "", "topic alter app-repartition --partitions 3")
		beatUntil(t, cl, inState(admin.NotReady), a)
		wantParts(t, notReadyLines(t), "expected 3, found 2", "delete its internal topics")
		leave(t, cl, a)
		succeedLine(t, "", "group describe app").tells(t, 0, "would not be ready with its last topology", "expected 3, found 2")

		succeedLine(t, "", "topic delete app-changelog app-repartition").tells(t, 0, "app-changelog is an internal topic of streams group app")
		beatUntil(t, cl, inState("Stable"), a)
		leave(t, cl, a)
		succeedLine(t, "", "topic delete words").tells(t, 0, "words is a source topic of streams group app")
	})
}

func TestOffsetsOfAStreamsGroupWithoutTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := useStreamsBroker(t)
		succeedLine(t, "", "topic create words old")
		succeedLine(t, "", "group reset-offsets app --topic words --topic old --to-earliest --execute")
		a := countingMember("app", "a")
		a.Topology[0].SourceTopics = []string{"missing", "words"}
		beatUntil(t, cl, inState(admin.NotReady), a)
		refused(t, exit.Failed, "group app reads topic words", "group", "delete-offsets", "app", "--all-topics")
		expect(t, "old\t0\t0\n", "", "group", "delete-offsets", "app", "--topic", "old")
	})
}

func TestApplyHasTheSettingsOfStreamsGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := useStreamsBroker(t)
		const file = "streams: {app: {config: {streams.num.standby.replicas: 1, streams.session.timeout.ms: 5m}}}"
		applyFile(t, file, 10, "~ streams group app\n    + streams.num.standby.replicas: 1 (default: 0)", "--check")
		applyFile(t, file, 0, "Made 1 change", "--execute")
		wantSettings(t, "app", "streams.num.standby.replicas=1", "streams.session.timeout.ms=300000")

		beatUntil(t, cl, inState(admin.NotReady), countingMember("app", "a"))
		succeedLine(t, "", "group config app --add-config consumer.session.timeout.ms=50000")
		succeedLine(t, "", "group create-queue workers --topic jobs --config streams.num.standby.replicas=2")
		exported := succeedLine(t, "", "apply --export").out
		wantParts(t, exported, "streams: app: config: streams.num.standby.replicas: 1 streams.session.timeout.ms: 300000")
		applyFile(t, exported, 0, "is as the file says", "--check")

		applyFile(t, "streams: {app: }", 0, "- streams.num.standby.replicas: 1", "--execute")
		wantSettings(t, "app", "consumer.session.timeout.ms=50000")
		applyFile(t, "streams: {app: {config: {streams.num.standby.replicas: 9}}}", exit.Failed, "group app")
		applyFile(t, "streams: {app: {config: {gracchus.order: key}}}", exit.Usage, "a streams group has no setting")
		applyFile(t, "queues: {q: {topics: [jobs], config: {streams.num.standby.replicas: 1}}}", exit.Usage, "move the group to streams")
		applyFile(t, "queues: {q: {topics: [jobs]}}\nstreams: {q: }", exit.Usage, "q also stands under queues")
	})
}

func TestStreamsGroupWithFewRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("root", "secret"), simulator.User("app", "secret"), simulator.Property("super.users", "User:root"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"))
		logIn := func(user string) {
			file := filepath.Join(t.TempDir(), "client.properties")
			properties := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" +
				`org.apache.kafka.common.security.plain.PlainLoginModule required username="` + user + `" password="secret";`
			if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv(connect.FileVariable, file)
		}
		cl, err := newClient(kgo.SeedBrokers(firstBroker), kgo.SASL(plain.Auth{User: "app", Pass: "secret"}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		const rights = "topics: {words: }\nacls: {User:app: [{group: app, allow: [Read, Delete]}, {cluster: true, allow: [Describe, DescribeConfigs]}%s]}"
		logIn("root")
		applyFile(t, fmt.Sprintf(rights, `, {topic: "*", allow: [Read]}`), 0, "Made", "--execute")
		a := countingMember("app", "a")
		beatUntil(t, cl, inState(admin.NotReady), a)
		wantParts(t, notReadyLines(t), "Internal topics are missing", "Unauthorized to CREATE", "Allow the application's user to create")

		applyFile(t, fmt.Sprintf(rights, ""), 0, "Made", "--execute")
		logIn("app")
		refused(t, exit.Denied, "group app uses a topic that no ACL allows this user to describe", "group", "describe", "app")
		wantParts(t, notReadyLines(t), "failure app:", "The cause is unknown")
		succeedLine(t, "", "apply --export").tells(t, 0, "may lack the settings of some streams groups")
		leave(t, cl, a)
		succeedLine(t, "", "group delete app").tells(t, 0, "the internal topics of streams group app stay, if it has any")
	})
}

func TestFrontEndsWarnThatPartitionsCanStopAnApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := startAroundEmbedded(t, useHost(t), []string{"a"}, "metrics.listener.console.actions=true", "offsets.topic.num.partitions=1")[1]
		applyFile(t, "topics: {words: }", 0, "", "--execute", "-b", broker.address)
		cl, err := newClient(kgo.SeedBrokers(broker.address))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if err := countingMember("app", "a").Heartbeat(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
		for i, send := range []func(*testing.T, testBroker, wish) outcome{sendCommand, sendFile, sendForm} {
			n := i + 2
			got := send(t, broker, wish{
				command: fmt.Sprint("topic alter words --partitions ", n), file: fmt.Sprintf("topics: {words: {partitions: %d}}", n),
				dialog: "add-partitions?topic=words", fields: fmt.Sprint("partitions=", n),
			})
			wantParts(t, strings.Join(got.warnings, "\n"), "streams group app uses topic words")
		}
	})
}
