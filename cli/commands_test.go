package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/records"
	"github.com/gracchus-mq/gracchus/cli/topic"
)

// result is what a command has printed, and its exit code.
type result struct {
	out, err string
	code     int
}

// longestCommand limits the simulated time of a command. Without a limit, nobody would notice a wrong wait of an hour.
const longestCommand = 2 * time.Minute

// run runs a command as main does.
func run(t *testing.T, input string, args ...string) result {
	t.Helper()
	settle()
	defer settle()
	var out, errs bytes.Buffer
	command := Command()
	command.SetArgs(args)
	command.SetIn(strings.NewReader(input))
	command.SetOut(&out)
	command.SetErr(&errs)
	code := 0
	began := time.Now()
	if err := command.ExecuteContext(t.Context()); err != nil {
		code = Fail(&errs, err)
	}
	if took := time.Since(began); isSimulated() && took > longestCommand {
		t.Errorf("gracchus %s has waited for %v of simulated time", strings.Join(args, " "), took)
	}
	return result{out.String(), errs.String(), code}
}

// expect runs a command that must succeed, and compares its output.
func expect(t *testing.T, want, input string, args ...string) {
	t.Helper()
	if got := run(t, input, args...); got.code != 0 || got.out != want {
		t.Errorf("gracchus %s: exit code %d\n got %q\nwant %q\n%s", strings.Join(args, " "), got.code, got.out, want, got.err)
	}
}

// refused runs a command that must fail with an exit code and a message.
func refused(t *testing.T, code int, message string, args ...string) {
	t.Helper()
	if got := run(t, "", args...); got.code != code || !strings.Contains(got.err, message) || strings.Count(got.err, "\n") != 1 {
		t.Errorf("gracchus %s: exit code %d and %q, want %d and …%s…", strings.Join(args, " "), got.code, got.err, code, message)
	}
}

func decode[T any](t *testing.T, args ...string) (value T) {
	t.Helper()
	got := run(t, "", args...)
	if err := json.Unmarshal([]byte(got.out), &value); err != nil || got.code != 0 {
		t.Fatalf("gracchus %s: exit code %d, %v: %q %s", strings.Join(args, " "), got.code, err, got.out, got.err)
	}
	return value
}

func TestTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "", "", "topic", "list")
		expect(t, "created topic orders with 3 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "3", "--config", "cleanup.policy=compact,delete")
		refused(t, exit.Exists, "topic orders exists already", "topic", "create", "orders")
		expect(t, "topic orders exists already\ncreated topic more with 1 partition and 1 replica\n", "", "topic", "create", "orders", "more", "--if-not-exists")
		refused(t, exit.Failed, "larger than available brokers", "topic", "create", "many", "--replication-factor", "2")
		refused(t, exit.Failed, "characters other than", "topic", "create", "a b")
		refused(t, exit.Usage, "--config \"x\" is not accepted", "topic", "create", "a", "--config", "x")

		expect(t, "more\t1\t1\norders\t3\t1\n", "", "topic", "list")
		expect(t, "more\norders\n", "", "topic", "list", "--quiet")
		if got := decode[[]topic.Listed](t, "topic", "list", "--json"); len(got) != 2 || got[1] != (topic.Listed{Name: "orders", Partitions: 3, ReplicationFactor: 1, Internal: false}) {
			t.Errorf("as JSON: %+v", got)
		}
		expect(t, "topic orders has 4 partitions\n", "", "topic", "alter", "orders", "--partitions", "4")
		refused(t, exit.Failed, "orders", "topic", "alter", "orders", "--partitions", "2")
		refused(t, exit.NotFound, "there is no topic other", "topic", "alter", "other", "--partitions", "2")

		expect(t, "", "1\n2\n", "produce", "orders", "--partition", "1", "--key", "k")
		expect(t, "orders\t0\t1\t1\t1\t0\t0\norders\t1\t1\t1\t1\t0\t2\norders\t2\t1\t1\t1\t0\t0\norders\t3\t1\t1\t1\t0\t0\n", "", "topic", "describe", "orders")
		got := decode[[]topic.Described](t, "topic", "describe", "orders", "--json")
		if len(got) != 1 || got[0].Config["cleanup.policy"] != "compact,delete" || len(got[0].Config) != 1 || *got[0].Partitions[1].EndOffset != 2 || len(got[0].ID) != 22 {
			t.Errorf("as JSON: %+v", got)
		}
		expect(t, "", "", "topic", "describe", "--under-replicated-partitions")
		refused(t, exit.NotFound, "there is no topic other", "topic", "describe", "other")

		expect(t, "deleted topic more\n", "", "topic", "delete", "more")
		refused(t, exit.NotFound, "there is no topic more", "topic", "delete", "more")
		expect(t, "", "", "topic", "delete", "more", "--if-exists")
	})
}

func TestGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 2 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "2")
		expect(t, "", "a\nb\nc\n", "produce", "orders", "--partition", "1")
		refused(t, exit.NotFound, "there is no group billing", "group", "describe", "billing")
		expect(t, "a\nb\n", "", "consume", "orders", "--group", "billing", "--from-beginning", "--max-messages", "2")

		expect(t, "billing\tEmpty\tconsumer\n", "", "group", "list")
		expect(t, "billing\n", "", "group", "list", "--quiet", "--state", "empty")
		expect(t, "", "", "group", "list", "--state", "Stable")
		expect(t, "billing\torders\t1\t2\t3\t1\t-\t-\t-\n", "", "group", "describe", "billing")
		if got := decode[[]group.Described](t, "group", "describe", "billing", "--json"); len(got) != 1 || got[0].Lag != 1 || *got[0].Partitions[0].Offset != 2 {
			t.Errorf("as JSON: %+v", got)
		}
		// The group goes on behind what was printed.
		expect(t, "c\n", "", "consume", "orders", "--group", "billing", "--max-messages", "1")

		// Without --execute nothing changes.
		reset := []string{"group", "reset-offsets", "billing", "--all-topics", "--to-earliest"}
		for range 2 {
			expect(t, "orders\t1\t3\t0\t3\n", "", reset...)
		}
		expect(t, "orders\t1\t3\t0\t3\n", "", append(reset, "--execute")...)
		expect(t, "orders\t1\t0\t2\t1\n", "", "group", "reset-offsets", "billing", "--topic", "orders:1", "--shift-by", "2")
		expect(t, "orders\t0\t-\t0\t0\norders\t1\t0\t3\t0\n", "", "group", "reset-offsets", "billing", "--topic", "orders", "--to-offset", "99")
		expect(t, "orders\t1\t0\t0\t3\n", "", "group", "reset-offsets", "billing", "--topic", "orders:1", "--by-duration", "1h")
		refused(t, exit.Usage, "needs one of --to-earliest", "group", "reset-offsets", "billing", "--all-topics")
		refused(t, exit.Usage, "takes only one of --to-earliest, --to-latest", "group", "reset-offsets", "billing", "--all-topics", "--to-earliest", "--to-latest")
		refused(t, exit.Usage, "--all-topics=false names no topic", "group", "reset-offsets", "billing", "--all-topics=false", "--to-latest")
		refused(t, exit.Usage, "both whole and with partitions",
			"group", "reset-offsets", "billing", "--topic", "orders", "--topic", "orders:0", "--to-latest")
		refused(t, exit.NotFound, "has no partition 7", "group", "reset-offsets", "billing", "--topic", "orders:7", "--to-latest")
		refused(t, exit.NotFound, "there is no topic other", "group", "reset-offsets", "billing", "--topic", "other", "--to-latest")

		// The members that are left have nothing more to read.
		records.Quiet = 200 * time.Millisecond
		defer func() { records.Quiet = records.QuietForUsers }()
		expect(t, "a\nb\nc\n", "", "consume", "orders", "--group", "billing", "--exit")
		expect(t, "", "", "consume", "orders", "--group", "billing", "--exit")

		expect(t, "deleted group billing\n", "", "group", "delete", "billing")
		refused(t, exit.NotFound, "there is no group billing", "group", "delete", "billing")
	})
}

func TestConfigs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
		expect(t, "changed the configuration of topic orders\n", "", "config", "alter", "topic", "orders", "--add-config", "retention.ms=1000,cleanup.policy=[compact,delete]")
		expect(t, "topic orders\tcleanup.policy\tcompact,delete\ttopic\ntopic orders\tretention.ms\t1000\ttopic\n", "", "config", "describe", "topics", "orders")
		expect(t, "changed the configuration of topic orders\n", "", "config", "alter", "topic", "orders", "--delete-config", "cleanup.policy")
		expect(t, "topic orders\tretention.ms\t1000\ttopic\n", "", "config", "describe", "topic")
		if got := run(t, "", "config", "describe", "topic", "orders", "--all"); !strings.Contains(got.out, "topic orders\tsegment.bytes\t1073741824\tdefault\n") {
			t.Errorf("with --all: %q", got.out)
		}
		refused(t, exit.Failed, "retention.ms", "config", "alter", "topic", "orders", "--add-config", "retention.ms=x")
		refused(t, exit.NotFound, "there is no topic other", "config", "describe", "topic", "other")

		expect(t, "changed the configuration of broker (default)\n", "", "config", "alter", "broker", "--default", "--add-config", "log.cleaner.threads=2")
		expect(t, "broker (default)\tlog.cleaner.threads\t2\tall brokers\nbroker 1\tlog.cleaner.threads\t2\tall brokers\n", "", "config", "describe", "broker")

		const logger = "kafka.request.logger"
		level := func(of ...string) string {
			t.Helper()
			for line := range strings.Lines(run(t, "", append([]string{"config", "describe"}, of...)...).out) {
				if row := strings.Split(strings.TrimSpace(line), "\t"); len(row) == 4 && row[0] == "broker-logger 1" && row[1] == logger && row[3] == "broker" {
					return row[2]
				}
			}
			return ""
		}
		before := level("broker-logger", "1")
		expect(t, "changed the configuration of broker-logger 1\n", "", "config", "alter", "broker-logger", "1", "--add-config", logger+"=ERROR")
		if now := level("broker-loggers"); before == "" || before == "ERROR" || now != "ERROR" {
			t.Errorf("the level was %q and is %q", before, now)
		}
		shown := decode[[]config.Described](t, "config", "describe", "broker-logger", "1", "--json")
		if len(shown) != 1 || *shown[0].Entity["broker-logger"] != "1" || !slices.ContainsFunc(shown[0].Config, func(v config.DescribedValue) bool {
			return v.Name == logger && *v.Value == "ERROR" && v.Source == "broker"
		}) {
			t.Errorf("as JSON: %+v", shown)
		}
		expect(t, "changed the configuration of broker-logger 1\n", "", "config", "alter", "broker-logger", "1", "--delete-config", logger)
		if now := level("broker-logger", "1"); now == "ERROR" {
			t.Error("the level is still there")
		}
		refused(t, exit.Failed, "not a supported log level", "config", "alter", "broker-logger", "1", "--add-config", logger+"=LOUD")
		refused(t, exit.Failed, "loggers of broker 1: Logger no.such does not exist!", "config", "alter", "broker-logger", "1", "--add-config", "no.such=INFO")

		expect(t, "changed the configuration of user alice, client app\n", "", "config", "alter", "user", "alice", "client", "app", "--add-config", "producer_byte_rate=1048576")
		expect(t, "changed the configuration of user (default)\n", "", "config", "alter", "user", "--default", "--add-config", "request_percentage=12.5")
		expect(t, "user alice, client app\tproducer_byte_rate\t1048576\n", "", "config", "describe", "user", "alice")
		expect(t, "user (default)\trequest_percentage\t12.5\nuser alice, client app\tproducer_byte_rate\t1048576\n", "", "config", "describe", "user")
		for message, args := range map[string][]string{
			"is no kind of configuration": {"config", "describe", "nonsense"},
			"Add a name, or --default":    {"config", "alter", "user", "--add-config", "a=1"},
			"say what to change":          {"config", "alter", "topic", "orders"},
			"takes a number, not":         {"config", "alter", "user", "bob", "--add-config", "producer_byte_rate=fast"},
			"is no id of a broker":        {"config", "describe", "broker", "one"},
			"change them on each broker":  {"config", "alter", "broker-logger", "--default", "--add-config", "root=INFO"},
			"which broker's loggers?":     {"config", "alter", "broker-logger", "--add-config", "root=INFO"},
			"only a user and a client":    {"config", "describe", "topic", "orders", "user", "bob"},
		} {
			refused(t, exit.Usage, message, args...)
		}
	})
}

// Brokers before Kafka 2.3 can only replace a whole configuration. What does not change must stay.
func TestConfigsOfOldBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders", "--config", "retention.ms=1,segment.ms=2,cleanup.policy=compact")
		command := Command()
		command.SetContext(t.Context())
		c := connect.Flags{Timeout: time.Minute}
		if err := c.Do(command, func(ctx context.Context, cl connect.Cluster) error {
			return admin.TopicResource("orders").Replace(ctx, cl, []admin.Property{{Name: "retention.ms", Value: "3"}}, []string{"segment.ms"})
		}); err != nil {
			t.Fatal(err)
		}
		expect(t, "topic orders\tcleanup.policy\tcompact\ttopic\ntopic orders\tretention.ms\t3\ttopic\n", "", "config", "describe", "topic", "orders")
	})
}

func TestACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
		producer := "User:alice\tALLOW\tWRITE\tTOPIC\torders-\tPREFIXED\t*\nUser:alice\tALLOW\tDESCRIBE\tTOPIC\torders-\tPREFIXED\t*\nUser:alice\tALLOW\tCREATE\tTOPIC\torders-\tPREFIXED\t*\n"
		expect(t, producer, "", "acl", "add", "--allow-principal", "User:alice", "--producer", "--topic", "orders-", "--resource-pattern-type", "prefixed")
		eve := "User:eve\tDENY\tREAD\tTOPIC\t*\tLITERAL\t10.0.0.5\n"
		expect(t, eve, "", "acl", "add", "--deny-principal", "User:eve", "--deny-host", "10.0.0.5", "--operation", "read", "--topic", "*")
		expect(t, eve, "", "acl", "list", "--principal", "User:eve")
		if got := decode[[]admin.ACL](t, "acl", "list", "--topic", "orders-1", "--resource-pattern-type", "match", "--json"); len(got) != 4 {
			t.Errorf("for a topic with a prefix: %+v", got)
		}
		expect(t, "", "", "acl", "list", "--topic", "orders-1")
		expect(t, "User:alice\tALLOW\tCREATE\tTOPIC\torders-\tPREFIXED\t*\n", "", "acl", "remove", "--topic", "orders-", "--resource-pattern-type", "prefixed", "--operation", "Create")
		if got := run(t, "", "acl", "list"); strings.Count(got.out, "\n") != 3 {
			t.Errorf("after one was removed: %q", got.out)
		}
		for line, warning := range map[string]string{
			"acl add --allow-principal User:a --idempotent --topic t":               "TOPIC t is ignored",
			"acl add --allow-principal User:a --producer --topic t --group billing": "GROUP billing is ignored",
		} {
			wantParts(t, succeedLine(t, "", line).err, warning)
		}
		refused(t, exit.NotFound, "no such ACLs", "acl", "remove", "--group", "billing")
		for message, args := range map[string][]string{
			"name a resource":          {"--allow-principal", "User:a"},
			"write User:alice":         {"--allow-principal", "alice", "--cluster"},
			"--consumer needs --topic": {"--allow-principal", "User:a", "--consumer", "--topic", "t"},
			`--operation "Fly"`:        {"--allow-principal", "User:a", "--operation", "Fly", "--cluster"},
			"say for whom the ACL is":  {"--topic", "t"},
		} {
			refused(t, exit.Usage, message, append([]string{"acl", "add"}, args...)...)
		}
	})
}

func TestWithoutACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		refused(t, exit.Failed, "the brokers have no ACLs", "acl", "list")
	})
}

func TestMistakes(t *testing.T) {
	t.Setenv(connect.ServersVariable, "127.0.0.1:1")
	refused(t, exit.Unreachable, "no broker listens at 127.0.0.1:1", "topic", "list")
	refused(t, exit.Usage, "unknown flag: --partition", "topic", "create", "a", "--partition=1")
	refused(t, exit.Usage, "needs the name of a topic", "topic", "create")
	refused(t, exit.Usage, `has no command "lst"`, "topic", "lst")
	refused(t, exit.Usage, "is not the address of a broker", "topic", "list", "-b", "a:b:c")
	refused(t, exit.Usage, "cannot read the properties file", "topic", "list", "--command-config", "/no/such/file")
}

func TestCompletionOfNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 1 partition and 1 replica\ncreated topic other with 1 partition and 1 replica\n", "", "topic", "create", "orders", "other")
		for want, args := range map[string][]string{
			"orders\n:4\n":         {"topic", "delete", "or"},
			"orders\nother\n:4\n":  {"consume", ""},
			"other\n:4\n":          {"topic", "describe", "orders", ""},
			"none\n:4\n":           {"produce", "orders", "--compression", "n"},
			"orders\nother\n:4 \n": {"config", "describe", "topic", "o"},
		} {
			want = strings.ReplaceAll(want, " ", "")
			if got := run(t, "", append([]string{"__complete"}, args...)...); got.out != want {
				t.Errorf("%q: got %q, want %q", args, got.out, want)
			}
		}
	})
}

func TestMisspeltBrokerSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		const advice = "Set gracchus.failover.timeout.ms instead"
		for name, want := range map[string]string{
			"gracchus.failover.timout.ms": advice, "gracchus.failover.timeout": advice, "gracchus.colour": "has no effect. Remove it",
			"gracchus.failover.timeout.ms": "", "gracchus.moves.lock/a": "", "plugin.colour": "",
		} {
			got := run(t, "", "config", "alter", "broker", "--default", "--add-config", name+"=0")
			if got.code != 0 || !strings.Contains(got.err, want) || want == "" && got.err != "" {
				t.Errorf("%s: %+v, want the warning %q", name, got, want)
			}
		}
		if got := run(t, "", "doctor", "--json"); strings.Count(got.out, "unknown-setting") != 3 {
			t.Errorf("doctor does not find three unknown settings: %+v", got)
		}
		if got := run(t, "", "config", "describe", "broker", "--default"); strings.Count(got.out, "broker (default)") != 6 || strings.Contains(got.out, "broker 1") {
			t.Errorf("the settings of all brokers: %+v", got)
		}
		refused(t, exit.Usage, "--default works only", "config", "describe", "broker", "1", "--default")
	})
}

func TestDeadBootstrapServerHidesNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		servers := "127.0.0.1:1," + firstBroker
		refused(t, exit.NotFound, "there is no live broker 9", "config", "describe", "broker", "9", "--bootstrap-server", servers)
		refused(t, exit.NotFound, "there is no broker 9", "cluster", "balance", "--exclude", "9", "--bootstrap-server", servers)
	})
}
