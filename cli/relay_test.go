package cli

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/records"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// succeed runs a command that must succeed.
func succeed(t *testing.T, input string, args ...string) result {
	t.Helper()
	got := run(t, input, args...)
	if got.code != 0 {
		t.Fatalf("gracchus %s: exit code %d: %s", strings.Join(args, " "), got.code, got.err)
	}
	return got
}

// awaitRelay waits until the description of a relay topic satisfies done, and returns it.
func awaitRelay(t *testing.T, name string, done func(r diagnose.RelayTopic, total relaystatus.Partition) bool) diagnose.RelayTopic {
	t.Helper()
	var r diagnose.RelayTopic
	poll.Every(20*time.Millisecond).UntilNil(t, "the expected description of "+name, func() error {
		r = decode[[]diagnose.RelayTopic](t, "relay", "describe", name, "--json")[0]
		if total, _ := r.Total(); !done(r, total) {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
	return r
}

// awaitFreeName waits until a deleted topic can be created again. As in Kafka, the name stays taken for a moment.
func awaitFreeName(t *testing.T, topic string) {
	t.Helper()
	admin := kadm.NewClient(newKafkaClient(t))
	poll.UntilNil(t, "the name "+topic+" is free", func() error {
		results, err := admin.ValidateCreateTopics(t.Context(), 1, 1, nil, topic)
		return cmp.Or(err, results.Error())
	})
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

func TestRelayCreate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "[]\n", "", "relay", "describe", "--json")
		succeed(t, "", "topic", "create", "orders") // as if an earlier run was interrupted
		create := []string{"relay", "create", "orders.in", "--route", "orders=#", "--checks", "-p", "2"}
		got := succeed(t, "", create...)
		if want := "created topic orders.in.checks with 2 partitions and 1 replica\ncreated topic orders.in.failed with 2 partitions and 1 replica\n" +
			"created relay topic orders.in with 2 partitions and 1 replica\n"; got.out != want {
			t.Errorf("got %q, want %q", got.out, want)
		}
		wantParts(t, got.err, "echo hello | gracchus produce orders.in --delay 5s", "gracchus consume orders --from-beginning")
		expect(t, "relay topic orders.in exists already\n", "", create...)
		succeed(t, "", "topic", "delete", "orders.in.failed")
		awaitFreeName(t, "orders.in.failed")
		awaitRelay(t, "orders.in", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool { return r.IsMissing("orders.in.failed") })
		expect(t, "created topic orders.in.failed with 2 partitions and 1 replica\nrelay topic orders.in exists already\n", "", create...)

		// None of these creates a topic.
		for _, test := range []struct {
			code    int
			message string
			args    string
		}{
			{exit.Exists, `route.orders is "#" and not "a"`, "orders.in --route orders=a --route other=#"},
			{exit.Exists, "exists already, but with 2 partitions", "orders.in -p 3"},
			{exit.Exists, "is not a relay topic", "orders --route new=#"},
			{exit.Usage, "write TARGET=CONDITION", "in --route new"},
			{exit.Usage, "a term is empty", "in --route new=a|"},
			{exit.Usage, "join their conditions", "in --route new=a --route new=b"},
			{exit.Usage, "cannot get its own copies", "in --route in=#"},
			{exit.Usage, "name of a topic", "a/b --route new=#"},
			{exit.Usage, "not a valid topic name", strings.Repeat("x", 249) + " --route new=#"},
			{exit.Usage, "need --checks", "in --check-max 3"},
			{exit.Usage, "check.max must be a number from 1", "in --checks --check-max 0"},
			{exit.Usage, `--delay: "10" is no time span`, "in --delay 10"},
			{exit.Usage, "delay.ms must be a number from 0 to 1000", "in --delay 2s --max-delay 1s"},
			{exit.Usage, "--failed-topic is empty", "in --failed-topic="},
			{exit.Usage, "needs retention.ms=-1", "in --config retention.ms=5"},
			{exit.Failed, "segment.bytes of at least", "in --config segment.bytes=1000"},
			{exit.Usage, "--partitions 0", "in -p 0"},
			{exit.Failed, "Unknown topic config name: colour", "in --route new=# --config colour=red"},
			{exit.Failed, "larger than available brokers", "in --route new=# -r 2"},
			{exit.Failed, "do not form chains", "in --route new=# --route orders.in=#"},
			{exit.Failed, "internal", "in --route new=# --route __consumer_offsets=#"},
			{exit.Failed, "collides", "orders_in --route new=# --failed-topic lost"},
		} {
			refused(t, test.code, test.message, append([]string{"relay", "create"}, strings.Fields(test.args)...)...)
		}
		expect(t, "orders\norders.in\norders.in.checks\norders.in.failed\n", "", "topic", "list", "--quiet")

		succeed(t, "", strings.Fields("relay create all --alternate-topic rest --failed-topic lost --check-topic asked --check-backoff 1s,2m "+
			"--check-max 3 --delay 1.5s --max-delay 2d --max-pending 7 --dedup-window 10m --config max.message.bytes=2000")...)
		want := map[string]string{}
		for name, value := range map[string]string{
			"enable": "true", "alternate.topic": "rest", "failed.topic": "lost", "check.topic": "asked", "check.backoff.ms": "1000,120000",
			"check.max": "3", "delay.ms": "1500", "max.delay.ms": "172800000", "max.pending": "7", "dedup.window.ms": "600000",
		} {
			want["gracchus.relay."+name] = value
		}
		if all := decode[[]diagnose.RelayTopic](t, "relay", "describe", "--json"); len(all) != 2 || !maps.Equal(all[0].Config, want) || len(all[0].Missing) > 0 {
			t.Errorf("all relay topics: %+v", all)
		}
		expect(t, "orders.in\n:4\n", "", "__complete", "relay", "describe", "o")
		expect(t, "orders\n:4\n", "", "__complete", "relay", "route", "remove", "orders.in", "")
	})
}

func TestRelayRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeed(t, "", "relay", "create", "in")
		const odd = "a,b=c | region:x y"
		expect(t, "created topic odd with 1 partition and 1 replica\nadded the route from in to odd\n", "", "relay", "route", "add", "in", "odd="+odd)
		expect(t, "the route from in to odd exists already\n", "", "relay", "route", "add", "in", "odd="+odd)
		refused(t, exit.Exists, "give --replace", "relay", "route", "add", "in", "new=#", "odd=#")
		refused(t, exit.NotFound, "topic odd is not a relay topic", "relay", "route", "add", "odd", "new=#")
		refused(t, exit.NotFound, "there is no topic other", "relay", "route", "add", "other", "new=#")
		refused(t, exit.Failed, "do not form chains", "relay", "route", "add", "in", "in=#")
		refused(t, exit.NotFound, "there is no route from in to new", "relay", "route", "remove", "in", "odd", "new")
		refused(t, exit.NotFound, "topic odd is not a relay topic", "relay", "describe", "odd")
		refused(t, exit.NotFound, "there is no topic other", "relay", "describe", "other")
		expect(t, "in\nin.failed\nodd\n", "", "topic", "list", "--quiet")

		routesAre := func(want ...diagnose.RelayRoute) {
			t.Helper()
			awaitRelay(t, "in", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool { return slices.Equal(r.Routes, want) })
		}
		routesAre(diagnose.RelayRoute{Target: "odd", Condition: odd})
		expect(t, "replaced the route from in to odd, whose condition was "+odd+"\n", "", "relay", "route", "add", "in", "odd=#", "--replace")
		routesAre(diagnose.RelayRoute{Target: "odd", Condition: "#"})
		succeed(t, "", "config", "alter", "topic", "in", "--add-config", "gracchus.relay.route.odd="+odd+",gracchus.relay.check.backoff.ms=100,200")
		routesAre(diagnose.RelayRoute{Target: "odd", Condition: odd})
		wantParts(t, succeed(t, "", "relay", "route", "remove", "in", "odd", "new", "--if-exists").err, "all its records go to in.failed")
		routesAre()
	})
}

func TestRelayRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(`security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(connect.FileVariable, file)
		succeed(t, "", "relay", "create", "in", "--route", "out=#")
		allow := func(topic string, operations ...string) {
			args := []string{"acl", "add", "--allow-principal", "User:alice", "--topic", topic}
			for _, o := range operations {
				args = append(args, "--operation", o)
			}
			succeed(t, "", args...)
		}
		allow("guarded", "Create", "Describe")
		refused(t, exit.Denied, "needs WRITE on the topic guarded", "relay", "create", "other", "--route", "guarded=#")
		refused(t, exit.Denied, "needs WRITE on the topic guarded", "relay", "route", "add", "in", "guarded=#")
		expect(t, "in\nin.failed\nout\n", "", "topic", "list", "--quiet")

		allow("in", "Write")
		refused(t, exit.Denied, "--header relay.delay.ms=1000 does not", "produce", "in", "--delay", "1s")
		refused(t, exit.Denied, "no ACL allows this user to read the settings", "relay", "describe", "in")
		wantParts(t, succeed(t, "", "relay", "describe").err, "relay topics may be missing")
	})
}

func TestRelayTimersAndHalfMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeed(t, "", "relay", "create", "in", "--route", "out=k", "--checks", "--check-backoff", "1h", "--max-delay", "30d")
		for message, args := range map[string][]string{
			"only one of":          {"--delay", "1s", "--at", "2030-01-01"},
			"only one of --delay":  {"--delay", "1s", "-H", "relay.at.ms=1"},
			"is no time span":      {"--delay", "-1s"},
			"a span with --delay":  {"--at", "10m"},
			"must be in millisec":  {"--at", "1800000000"},
			`--delay: "" is no ti`: {"--delay", ""},
		} {
			refused(t, exit.Usage, message, append([]string{"produce", "in"}, args...)...)
		}
		refused(t, exit.Failed, "topic out is not a relay topic", "produce", "out", "--delay", "1s")
		refused(t, exit.NotFound, "there is no topic other; --at needs a relay topic", "produce", "other", "--at", "2030-01-01")
		refused(t, exit.Failed, "at most 720h", "produce", "in", "--delay", "31d")
		if got := run(t, "x\n", "produce", "in", "-H", "relay.action=half"); got.code != exit.Failed || !strings.Contains(got.err, "relay.") {
			t.Errorf("a half message without an id: %+v", got)
		}

		begun := time.Now()
		at := begun.Add(time.Hour).UnixMilli()
		succeed(t, "hour\n", "produce", "in", "-k", "k", "--at", strconv.FormatInt(at, 10))
		succeed(t, `{"key":"k","value":"week","headers":[{"key":"relay.at.ms","value":"1"}]}`, "produce", "in", "--format", "json", "--delay", "7d")
		wantParts(t, succeed(t, "past\n", "produce", "in", "-k", "k", "--at", "2020-01-01").err, "the records are due at once")
		succeed(t, "lost\n", "produce", "in", "-k", "other")
		for _, id := range []string{"a", "b"} {
			succeed(t, id+"\n", "produce", "in", "-k", "k", "-H", "relay.action=half", "-H", "relay.id="+id)
		}
		succeed(t, "\n", "produce", "in", "-k", "k", "-H", "relay.action=commit", "-H", "relay.id=b")
		succeed(t, "soon\n", "produce", "in", "-k", "k", "--delay", "200ms")
		expect(t, "past\nb\nsoon\n", "", "consume", "out", "--from-beginning", "--max-messages", "3")

		r := awaitRelay(t, "in", func(r diagnose.RelayTopic, p relaystatus.Partition) bool {
			return p.Pending() == 3 && p.Failed["unrouted"] == 1 && len(r.Partitions[0].Next) == 3
		})
		if next := r.Partitions[0].Next; next[0].DueMS != at || next[2].DueMS < begun.Add(7*24*time.Hour).UnixMilli() {
			t.Errorf("the next records are %+v", next)
		}
		wantParts(t, succeed(t, "", "relay", "describe").out, "Relay topic in Route out = k Check topic in.checks Failed topic in.failed",
			"UNDECIDED WAITING READY OVERDUE FAILED 0 1 running 1 2 0 0s 1", "Failed: 1 unrouted; see gracchus consume in.failed")

		// The relay's control batches lie between these records and at the end of the log.
		const originals = "hour\nweek\npast\nlost\na\nb\n\nsoon\n"
		expect(t, originals, "", "consume", "in", "--from-beginning", "--exit")
		expect(t, "\nsoon\n", "", "consume", "in", "--last", "2", "--exit")
		records.Quiet = 200 * time.Millisecond
		defer func() { records.Quiet = records.QuietForUsers }()
		expect(t, originals, "", "consume", "in", "--from-beginning", "--exit", "--group", "g")
	})
}

func TestRelayWithABrokerDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2))
		succeed(t, "", "relay", "create", "in", "--route", "out=#", "-p", "2", "-r", "1")
		r := awaitRelay(t, "in", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool { _, n := r.Total(); return n == 0 })
		stays := slices.IndexFunc(r.Partitions, func(p diagnose.RelayPartition) bool { return p.Leader == 1 })
		c.StopBroker(2)
		// Sooner or later a key belongs to the partition of the target that has no leader.
		awaitRelay(t, "in", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool {
			succeed(t, "a\n", "produce", "in", "-p", strconv.Itoa(stays), "-k", strconv.FormatInt(time.Now().UnixNano(), 10))
			return r.Partitions[1-stays].State == diagnose.RelayNoLeader && len(r.Partitions[stays].Blocked) > 0
		})
		wantParts(t, succeed(t, "", "relay", "describe", "in").out, fmt.Sprintf("%d - no-leader - - - - -", 1-stays),
			"the partition has no leader", fmt.Sprintf("Partition %d: out-", stays), "has blocked for")
	})
}
