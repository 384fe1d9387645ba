package cli

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// setRules changes rules with "config alter", and returns its warnings. An @ stands for the prefix of the settings.
func setRules(t *testing.T, settings ...string) string {
	t.Helper()
	all := strings.ReplaceAll(strings.Join(settings, ","), "@", ruleconfig.Prefix)
	got := run(t, "", "config", "alter", "broker", "--default", "--add-config", all)
	if got.code != 0 {
		t.Fatalf("exit code %d: %s", got.code, got.err)
	}
	return got.err
}

// ignoreRulesAt makes brokers look as if they knew no rules: the commands ask them for a setting that they lack.
func ignoreRulesAt(t *testing.T, c *simulator.Cluster, addresses ...string) {
	useNetwork(t, func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := c.Clients.Dial(ctx, address)
		if err == nil && slices.Contains(addresses, address) {
			conn = withoutNamePattern{conn}
		}
		return conn, err
	})
}

type withoutNamePattern struct{ net.Conn }

func (c withoutNamePattern) Write(request []byte) (int, error) {
	name := []byte(ruleconfig.NamePattern)
	return c.Conn.Write(bytes.ReplaceAll(request, name, bytes.Repeat([]byte("x"), len(name))))
}

func TestDoctorChecksRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2), simulator.Topic("a", 1), simulator.Topic("b", 1), simulator.Topic("c", 3))
		setRules(t, "@all.topics=.*", "@all.partitions.max=3", "@typo.topics=ordres", "@typo.protect=true")
		wantParts(t, run(t, "", "doctor").out, "All running brokers enforce the rules", "1 rule protects no topic yet that this user may see: typo.")

		setRules(t, "@all.partitions.min=2", "@all.config.retention.ms.max=1d", "@all.except=b")
		ignoreRulesAt(t, c, simulator.MemberAddress(2))
		report := run(t, "", "doctor", "--json").out
		wantParts(t, report,
			"1 topic breaks the rule all: partitions must be at least 2 and at most 3, but topic a has 1.",
			"2 topics break the rule all: retention.ms must be at most 86400000, but topic a has 604800000.",
			"Broker 2 enforces no rules for topics")
		if strings.Contains(report, "All running brokers enforce") || strings.Contains(report, "unknown-setting") {
			t.Error(report)
		}
	})
}

func TestCommandsNameTheRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Brokers(2), simulator.Topic("orders", 2), simulator.Property("auto.create.topics.enable", "true"))
		expect(t, "", "one\n", "produce", "orders")
		warnings := setRules(t, "@keep.topics=[a-z]{1,9}[s]", "@keep.protect=true", "@size.topics=.*", "@size.partitions.max=2",
			"@size.replicas.min=2", "@size.config.cleanup.policy.values=delete,compact")
		if warnings != "" {
			t.Errorf("new rules cause warnings: %s", warnings)
		}
		const protects = "The rule 'keep' protects the topic 'orders'"
		const breaks = "would break the rule 'size'"
		for command, text := range map[string]string{
			"topic delete orders --yes":                                      protects,
			"topic trim orders --empty":                                      protects,
			"topic trim orders --empty --execute":                            protects,
			"config alter topic orders --add-config retention.ms=1h":         protects,
			"config alter broker --default --add-config log.retention.ms=1h": protects,
			"topic create big --partitions 3":                                breaks,
			"topic alter orders --partitions 3":                              breaks,
			"topic alter orders --replication-factor 1 --execute":            breaks,
			"group create-queue q --topic new --partitions 3":                breaks,
			"relay create in --route orders=# --partitions 3":                breaks,
		} {
			if got := run(t, "", strings.Fields(command)...); got.code != exit.Failed || !strings.Contains(got.err, text) {
				t.Errorf("%s: exit code %d, and %s", command, got.code, got.err)
			}
		}
		setRules(t, ruleconfig.NamePattern+"=[a-z]+[s]")
		const wrongName = "The name 'auto' breaks the rule " + ruleconfig.NamePattern + ": it must match [a-z]+[s]"
		if got := run(t, "one\n", "produce", "auto"); got.code != exit.Failed || !strings.Contains(got.err, wrongName) {
			t.Errorf("produce: exit code %d, and %s", got.code, got.err)
		}
		wantParts(t, run(t, "", "topic", "describe", "orders", "--json").out, `"protectedBy": "keep"`)

		if warnings := setRules(t, "@keep.topics=[a-z]{1,9}[s]|more"); warnings != "" {
			t.Errorf("a wider pattern causes warnings: %s", warnings)
		}
		wantParts(t, setRules(t, "@keep.except=orders"), "the change of the rule keep ends the protection of orders")
	})
}

// Brokers that know no rules would store a mistake, so the command looks for it.
func TestRulesForBrokersThatKnowNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ignoreRulesAt(t, useBroker(t), firstBroker)
		refused(t, exit.Failed, "gracchus: invalid rule for topics: "+ruleconfig.Prefix+"a.topics",
			"config", "alter", "broker", "--default", "--add-config", ruleconfig.Prefix+"a.topics=orders-*")
		wantParts(t, setRules(t, "@a.topics=orders-.*"), "Broker 1 enforces no rules")
		setRules(t, "@a.protect=true")
	})
}
