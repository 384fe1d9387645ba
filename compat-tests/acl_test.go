package compat

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestACLCommand changes ACLs with Kafka's kafka-acls.sh in both ways that it has: through the broker,
// and in ZooKeeper with Kafka's own AclAuthorizer. The broker applies both, and both list the same.
func TestACLCommand(t *testing.T) {
	t.Parallel()
	tools := startTools(t)
	zookeeper := harness.ZooKeeper(t)
	harness.AllowHost(t, zookeeper, "127.0.0.1")
	log := filepath.Join(t.TempDir(), "audit.log")
	b := harness.StartGracchus(t, harness.Options{ZooKeeper: zookeeper, Properties: []string{
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "gracchus.audit.log.file=" + log}})
	createTopic(t, b, "orders", 1, nil)

	client := kadm.NewClient(franz(t, b, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext(ctx, network, address)
	})))
	seen := func() bool {
		_, err := client.Metadata(within(t, 30*time.Second), "orders")
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Fatal(err)
		}
		return err == nil
	}
	if seen() {
		t.Error("a client without rights sees the topic")
	}
	run := func(args ...string) []string {
		t.Helper()
		said := tools.run("kafka.admin.AclCommand", args...)
		if !strings.HasSuffix(said, "\nEND 0\n") || strings.Contains(said, "Error") {
			t.Fatalf("kafka-acls.sh %s:\n%s", strings.Join(args, " "), said)
		}
		var lines []string
		for line := range strings.Lines(said) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "Warning: ") {
				lines = append(lines, line)
			}
		}
		slices.Sort(lines) // it prints sets
		return lines
	}
	ways := [][]string{{"--bootstrap-server", b.Addr}, {"--authorizer-properties", "zookeeper.connect=" + zookeeper}}
	for _, way := range ways {
		producer := []string{"--allow-principal", "User:ANONYMOUS", "--allow-host", "127.0.0.2", "--producer", "--topic", "ord", "--resource-pattern-type", "prefixed"}
		run(slices.Concat(way, []string{"--add"}, producer)...)
		poller.Until(t, "the client sees the topic", seen)
		run(slices.Concat(way, []string{"--add", "--deny-principal", "User:*", "--operation", "All", "--group", "secret"})...)
		listed := run(slices.Concat(ways[0], []string{"--list"})...)
		if direct := run(slices.Concat(ways[1], []string{"--list"})...); !slices.Equal(listed, direct) || !strings.Contains(strings.Join(listed, "\n"), "patternType=PREFIXED") {
			t.Errorf("the broker lists\n%s\nand Kafka's AclAuthorizer\n%s", strings.Join(listed, "\n"), strings.Join(direct, "\n"))
		}
		run(slices.Concat(way, []string{"--remove", "--force"}, producer)...)
		poller.Until(t, "the client does not see the topic", func() bool { return !seen() })
		run(slices.Concat(way, []string{"--remove", "--force", "--group", "secret"})...)
	}
	b.StopCleanly(t)
	lines, err := os.ReadFile(log)
	if err != nil || !strings.Contains(string(lines), "msg=denied principal=User:ANONYMOUS host=127.0.0.2 operation=Describe resource=Topic:orders api=Metadata") {
		t.Errorf("the audit log has %s, %v", lines, err)
	}
}

// TestACLsOfUsers lets users log in. A super user allows another one to write to a topic.
func TestACLsOfUsers(t *testing.T) {
	t.Parallel()
	b := startWithLogins(t, harness.StartGracchus, harness.Options{Properties: []string{
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		"super.users=User:bob;User:ANONYMOUS"}}) // the listener without logins is for the set-up
	as := func(name, password string) *kgo.Client {
		return franz(t, b.Broker, kgo.SeedBrokers(b.listeners["LOGIN"].addr), kgo.SASL(plain.Auth{User: name, Pass: password}.AsMechanism()))
	}
	bob, alice := kadm.NewClient(as("bob", `b"ob`)), as("alice", "alice secret")
	ctx := within(t, 30*time.Second)
	if _, err := bob.CreateTopic(ctx, 1, 1, nil, "orders"); err != nil {
		t.Fatalf("the super user creates a topic: %v", err)
	}
	write := func() error {
		return alice.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr()
	}
	if err := write(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("alice writes without the right: %v", err)
	}
	if _, err := kadm.NewClient(alice).CreateTopic(ctx, 1, 1, nil, "more"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("alice creates a topic: %v", err)
	}
	acls := kadm.NewACLs().Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite).Allow("User:alice")
	if results, err := bob.CreateACLs(ctx, acls); err != nil || len(results) != 1 || results[0].Err != nil {
		t.Fatalf("the super user creates an ACL: %+v, %v", results, err)
	}
	if err := write(); err != nil {
		t.Errorf("alice writes with the right: %v", err)
	}
}
