package cli

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
)

const aclAuthorizer = "kafka.security.authorizer.AclAuthorizer"

// applyFile runs gracchus apply, and checks its exit code and a part of its output.
func applyFile(t *testing.T, file string, code int, shown string, flags ...string) result {
	t.Helper()
	got := run(t, file, append([]string{"apply", "-"}, flags...)...)
	if got.code != code || !strings.Contains(got.out+got.err, shown) {
		t.Fatalf("apply %v: exit code %d, want %d and %q\n%s%s\nfile:\n%s", flags, got.code, code, shown, got.out, got.err, file)
	}
	return got
}

const shopFile = `
topics:
  orders:
    partitions: 2
    config: {retention.ms: 30d, flush.messages: 1, min.cleanable.dirty.ratio: 1, preallocate: False}
queues:
  billing:
    topics: [orders]
    config: {gracchus.retry.backoff.ms: [1s, 1m], errors.deadletterqueue.topic.name: dlq.billing}
relays:
  orders.in:
    routes: {orders: "#"}
acls:
  User:shop:
    - {topic: orders, prefix: true, allow: consumer, deny: [Delete]}
    - {cluster: true, host: 127.0.0.1, allow: [describe_configs]}
quotas:
  - {user: shop, defaultClient: true, config: {producer_byte_rate: 1e6}}
  - {ip: 127.0.0.9, config: {connection_creation_rate: 5}}
`

const shopExport = `topics:
  dlq.billing:
    partitions: 1
    replicationFactor: 1
    config:
      errors.deadletterqueue.group.enable: true
      flush.messages: 1
  orders:
    partitions: 2
    replicationFactor: 1
    config:
      flush.messages: 1
      min.cleanable.dirty.ratio: "1.0"
      preallocate: false
      retention.ms: 2592000000
  orders.in.failed:
    partitions: 1
    replicationFactor: 1
queues:
  billing:
    topics: [orders]
    config:
      errors.deadletterqueue.topic.name: dlq.billing
      gracchus.retry.backoff.ms: 1000,60000
relays:
  orders.in:
    partitions: 1
    replicationFactor: 1
    routes:
      orders: '#'
acls:
  User:shop:
    - {cluster: true, host: 127.0.0.1, allow: [DescribeConfigs]}
    - {topic: orders, prefix: true, allow: [Describe, Read], deny: [Delete]}
quotas:
  - ip: 127.0.0.9
    config:
      connection_creation_rate: 5
  - user: shop
    defaultClient: true
    config:
      producer_byte_rate: 1000000
`

func TestApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name="+aclAuthorizer)
		applyFile(t, shopFile, 0, "Add --execute to make 11 changes")
		applyFile(t, shopFile, exit.Differs, "+ topic orders\n    + partitions: 2\n", "--check")
		expect(t, "{}\n", "", "apply", "--export")

		applyFile(t, shopFile, 0, "Made 11 changes", "--execute")
		expect(t, "", shopFile, "apply", "-", "--check")
		expect(t, shopExport, "", "apply", "--export")
		expect(t, "", shopExport, "apply", "-", "--check")

		expect(t, "", "first\n", "produce", "orders.in")
		expect(t, "first\n", "", "consume", "orders", "--queue", "billing", "--max-messages", "1")
		changed := strings.NewReplacer(
			"partitions: 2", "partitions: 3", "30d, flush.messages: 1", "31d", "topics:\n", "topics:\n  refunds:\n", "[orders]", "[orders, refunds]",
			`{orders: "#"}`, `{refunds: "#"}`, ", deny: [Delete]", "", "producer_byte_rate", "consumer_byte_rate",
		).Replace(shopFile)
		expect(t, `+ topic refunds
~ topic orders
    ~ partitions: 2 → 3
    - flush.messages: 1 (default: 9223372036854775807)
    ~ retention.ms: 2592000000 → 2678400000
~ relay topic orders.in
    - gracchus.relay.route.orders: #
    + gracchus.relay.route.refunds: #
~ queue billing
    + topics: refunds
- ACL deny User:shop Delete on topic prefix orders
~ quotas of user shop, client (default)
    + consumer_byte_rate: 1000000
    - producer_byte_rate: 1000000
`, changed, "apply", "-", "--execute")
		expect(t, "", "", "group", "peek", "billing") // the queue has kept its place

		useBroker(t, "authorizer.class.name="+aclAuthorizer)
		applyFile(t, shopExport, 0, "Made 11 changes", "--execute")
		expect(t, shopExport, "", "apply", "--export")
	})
}

func TestApplyLeavesWhatItDoesNotOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name="+aclAuthorizer, "allow.everyone.if.no.acl.found=true")
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--dead-letters", "--paused")
		succeed(t, "", "config", "alter", "topic", "jobs", "--add-config", "leader.replication.throttled.replicas=*")
		succeed(t, "", "config", "alter", "broker", "--default", "--add-config", "log.retention.ms=999999999")
		succeed(t, "", "config", "alter", "user", "other", "--add-config", "producer_byte_rate=5")
		succeed(t, "", "acl", "add", "--allow-principal", "User:other", "--topic", "jobs")
		succeed(t, "", "group", "create-queue", "plain", "--topic", "jobs")
		succeed(t, "", "group", "config", "plain", "--delete-config", "gracchus.prefetch,share.auto.offset.reset,share.isolation.level,share.record.lock.duration.ms")
		for _, file := range []string{
			"{}",
			"topics: {jobs: , dlq.workers: }",
			"queues: {workers: {topics: [jobs], config: {errors.deadletterqueue.topic.name: dlq.workers}}}",
			"acls: {User:mine: []}\nquotas: [{user: mine}]",
			succeed(t, "", "apply", "--export").out,
		} {
			expect(t, "", file, "apply", "-", "--check")
		}
		if file := succeed(t, "", "apply", "--export").out; strings.Contains(file, "paused") || strings.Contains(file, "throttled") || strings.Contains(file, "retention") {
			t.Errorf("the export has a pause, a throttle or a default:\n%s", file)
		}
		succeed(t, "", "config", "alter", "topic", "dlq.workers", "--delete-config", "errors.deadletterqueue.group.enable")
		if got := succeed(t, "", "apply", "--export"); !strings.Contains(got.err, "missing or unusable") {
			t.Errorf("the export of a broken queue warns: %q", got.err)
		}
		applyFile(t, "acls: {User:other: []}", 0, "no ACL is left on topic jobs", "--execute")
		expect(t, "", "", "acl", "list")
	})
}

func TestApplyGuardsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for i, c := range []struct {
			before, after string
			loses         bool
		}{
			{"retention.ms: 30d", "retention.ms: 29d", true},
			{"retention.ms: 30d", "retention.ms: 31d", false},
			{"retention.ms: 30d", "retention.ms: -1", false},
			{"retention.ms: -1", "retention.ms: 3650d", true},
			{"retention.ms: 30d", "", true},
			{"", "retention.ms: 1d", true},
			{"", "retention.ms: 7d", false},
			{"", "retention.bytes: 0", true},
			{"retention.bytes: 1000", "", false},
			{"", "cleanup.policy: compact", true},
			{"cleanup.policy: compact", "", true},
			{"cleanup.policy: compact", "cleanup.policy: [compact, delete]", true},
			{"cleanup.policy: [compact, delete]", "cleanup.policy: compact, retention.ms: 1", false},
			{"cleanup.policy: compact, min.compaction.lag.ms: 1d", "cleanup.policy: compact", true},
			{"cleanup.policy: compact", "cleanup.policy: compact, delete.retention.ms: 1", true},
			{"", "unclean.leader.election.enable: True", true},
		} {
			file := func(config string) string { return fmt.Sprintf("topics: {t%d: {config: {%s}}}", i, config) }
			applyFile(t, file(c.before), 0, "Made 1 change", "--execute")
			flags := []string{"--execute"}
			if c.loses {
				applyFile(t, file(c.after), exit.Failed, "DATA LOSS", flags...)
				applyFile(t, file(c.before), 0, "is as the file says", "--check")
				flags = append(flags, "--allow-data-loss")
			}
			applyFile(t, file(c.after), 0, "Made 1 change", flags...)
		}
		const queue = "queues: {q: {topics: [t0], config: {%s}}}"
		applyFile(t, fmt.Sprintf(queue, "errors.deadletterqueue.topic.name: dlq.q"), 0, "+ queue q", "--execute")
		applyFile(t, fmt.Sprintf(queue, "gracchus.message.ttl.ms: 1h"), exit.Failed, "topic.name of queue q, gracchus.message.ttl.ms of queue q can delete records", "--execute")
	})
}

// One mistake anywhere in a file stops all its changes.
func TestApplyRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name="+aclAuthorizer)
		applyFile(t, "topics: {a: {partitions: 2}}\nrelays: {r: {routes: {a: '#'}}}", 0, "Made", "--execute")
		succeed(t, "", "group", "reset-offsets", "readers", "--topic", "a", "--to-earliest", "--execute")
		before := succeed(t, "", "apply", "--export").out
		for _, c := range [][2]string{
			{"  a: {partitions: 1}", "stdin:3: topic a has 2 partitions, and cannot get fewer"},
			{"  a: {replicationFactor: 2}", "gracchus topic alter a --replication-factor 2 --execute"},
			{"  z: {replicationFactor: 2}", "larger than available brokers"},
			{"  a: {config: {remote.storage.enable: true}}", "Tiered Storage functionality is disabled"},
			{"  a.b:\n  a_b:", "stdin:4: the topics a.b and a_b differ only"},
			{"acls: {User:team-*: [{topic: a, deny: All}]}", "write User:* for everybody"},
			{"acls: {User:eve: [{topic: 'a,b', deny: All}]}", "no topic can have the name"},
			{"  r:", "stdin:3: r is a relay topic"},
			{"relays: {a: }", "stdin:3: topic a exists, and is not a relay topic"},
			{"relays: {r: {routes: {typo: '#'}}}", "names topic typo, which does not exist"},
			{"relays: {r: {routes: {fine: '#'}, config: {segment.bytes: 1000}}}", "needs segment.bytes of at least"},
			{"queues: {q: {topics: [r]}}", "names the relay topic r"},
			{"queues: {readers: {topics: [a]}}", "group readers exists, and is not a queue"},
			{"queues: {q: {topics: [a], config: {share.delivery.count.limit: 99}}}", "must be less than"},
			{"queues: {q: {topics: [dlq.q], config: {errors.deadletterqueue.topic.name: dlq.q}}}", "its own dead letters"},
			{"acls: {User:eve: [{topic: a, host: 10.0.0.0/33, deny: All}]}", "no valid network"},
			{"acls: {user:eve: [{topic: a, deny: All}]}", "write User:eve"},
			{"acls: {User:eve: [{topic: a*, deny: All}]}", "is a wildcard only as the whole"},
			{"quotas: [{user: a, config: {producer_byte_rate: 0.5}}]", "nothing has changed: user a"},
		} {
			applyFile(t, "topics:\n  fine:\n"+c[0], exit.Failed, c[1], "--execute")
			expect(t, before, "", "apply", "--export")
		}
		applyFile(t, "topics: {a: {partitions: 1}}", exit.Differs, "cannot get fewer", "--check")
		applyFile(t, "a: 1\n\"\\e\": 2", exit.Usage, "topicNamePattern\ngracchus: stdin:2: the file has no key \"\\x1b\"")
		refused(t, exit.NotFound, "there is no file", "apply", "missing.yaml")
		refused(t, exit.Usage, "--export takes no file", "apply", "--export", "--execute")
		refused(t, exit.Usage, "cannot be combined", "apply", "-", "--check", "--execute")
	})
}

func TestApplyWithFewRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("team", "secret"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="team" password="secret";`))
		const reader = "acls: {User:team: [{cluster: true, allow: [Describe]}, {topic: hidden, deny: All}, {topic: a, deny: [Create]%s}]}"
		applyFile(t, "topics: {hidden: }", 0, "Made", "--execute")
		applyFile(t, fmt.Sprintf(reader, ""), 0, "Made", "--execute")
		applyFile(t, "topics: {hidden: }", exit.Denied, "topic hidden", "--check") // and not "missing"
		more := "topics: {b: }\n" + fmt.Sprintf(reader, ", allow: All")
		applyFile(t, more, 0, "this user cannot make the changes")
		applyFile(t, more, exit.Denied, "nothing has changed: no ACL allows", "--execute")
		refused(t, exit.Denied, "quotas", "apply", "--export")

		useBroker(t)
		t.Setenv(connect.FileVariable, "")
		applyFile(t, more, exit.Failed, "the brokers have no ACLs", "--execute")
		expect(t, "{}\n", "", "apply", "--export")
	})
}

func TestApplyOnThreeBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Brokers(3),
			simulator.Property("authorizer.class.name", aclAuthorizer))
		page, err := os.ReadFile("../docs/reference/apply.md")
		if err != nil {
			t.Fatal(err)
		}
		applyFile(t, strings.TrimPrefix(strings.Split(string(page), "```")[1], "yaml"), 0, "Made 16 changes", "--execute")

		const file = `
topics:
  a: &size {partitions: 2, replicationFactor: 2, config: {min.insync.replicas: 2}}
  b: *size
  c: *size
  d: *size
queues:
  q: {topics: [a, b, c, d], config: {gracchus.topic.priority: [d, c], errors.deadletterqueue.topic.name: dlq.q}}
`
		applyFile(t, file, 0, "+ topic dlq.q\n    + replicationFactor: 2\n    + errors.deadletterqueue.group.enable: true\n    + min.insync.replicas: 2\n", "--execute")
		type described struct{ Partitions []struct{ Replicas []int } }
		topics := decode[[]described](t, "topic", "describe", "a", "b", "c", "d", "--json")
		if len(topics[0].Partitions[1].Replicas) != 2 || slices.ContainsFunc(topics, func(d described) bool { return fmt.Sprint(d) != fmt.Sprint(topics[0]) }) {
			t.Errorf("the topics of a priority have different brokers: %v", topics)
		}

		// Each broker has its own defaults.
		applyFile(t, "topics: {wide: {replicationFactor: 3, config: {retention.bytes: -1}}}", 0, "Made", "--execute")
		applyFile(t, "topics: {wide: }", 0, "Add --execute to make")
		succeed(t, "", "config", "alter", "broker", "2", "--add-config", "log.retention.bytes=1000000")
		applyFile(t, "topics: {wide: }", exit.Failed, "on broker 2, which has another default", "--execute")

		// Nobody listens at the second bootstrap server.
		const closed = "127.0.0.1:1"
		for range 8 {
			applyFile(t, file, 0, "is as the file says", "--check", "-b", firstBroker+","+closed)
		}
	})
}

// onWrite calls a function when a command prints something.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestApplyNoticesALongerRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		applyFile(t, "topics: {a: {config: {retention.ms: 1h}}}", 0, "Made", "--execute")
		command := Command()
		command.SetArgs([]string{"apply", "-", "--execute"})
		command.SetIn(strings.NewReader("topics: {a: {config: {retention.ms: 2h}}}"))
		command.SetOut(onWrite(func() { succeed(t, "", "config", "alter", "topic", "a", "--add-config", "retention.ms=-1") }))
		if err := command.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "retention.ms now deletes older records") {
			t.Errorf("the retention has changed after the plan: %v", err)
		}
		applyFile(t, "topics: {a: {config: {retention.ms: -1}}}", 0, "is as the file says", "--check")
	})
}

// The result of a file does not depend on the files before it.
func TestApplyConverges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name="+aclAuthorizer)
		from, n := seeds.Walk(t, 1, 8)
		var files, exports []string
		for seed := from; seed < from+n; seed++ {
			random := rand.New(rand.NewPCG(seed, 0))
			some := func(items ...string) string {
				chosen := slices.DeleteFunc(items, func(string) bool { return random.IntN(2) == 0 })
				return strings.ReplaceAll(strings.Join(chosen, ", "), "N", fmt.Sprint(2+random.IntN(3)))
			}
			files = append(files, fmt.Sprintf("topics: {b: , a: {config: {%s}}}\nqueues: {q: {topics: [a], config: {%s}}}\n"+
				"relays: {r: {routes: {%s}, config: {%s}}}\nacls: {User:u: [%s]}\nquotas: [{client: c, config: {%s}}]",
				some("retention.ms: Nh", "cleanup.policy: 'delete, compact'", "min.cleanable.dirty.ratio: .N0", "segment.bytes: +N000000"),
				some("gracchus.prefetch: N", "gracchus.order: key", "share.record.lock.duration.ms: N0s", "gracchus.retry.backoff.ms: [Ns, 1m]"),
				some("a: ' k.N '", "b: 1.N0"), some("gracchus.relay.delay.ms: Ns", "gracchus.relay.check.backoff.ms: [Ns, 1m]"),
				some("{topic: tN, allow: producer}", "{topic: t2, deny: Write}", "{user: 'User:N', allow: CreateTokens}"),
				some("request_percentage: N.50", "consumer_byte_rate: Ne9")))
		}
		for _, file := range files {
			applyFile(t, file, 0, "is as the file says", "--execute", "--allow-data-loss")
			exports = append(exports, succeed(t, "", "apply", "--export").out)
		}
		for i, file := range slices.Backward(files) {
			applyFile(t, file, 0, "is as the file says", "--execute", "--allow-data-loss")
			expect(t, exports[i], "", "apply", "--export")
			expect(t, "", exports[i], "apply", "-", "--check")
		}
	})
}
