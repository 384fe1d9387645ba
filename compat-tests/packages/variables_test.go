package packages

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const limit = time.Minute

func write(t *testing.T, file, content string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

// startWith starts a broker with the variables of a container, and returns it with its id.
func startWith(t *testing.T, variables ...string) (*harness.Process, string) {
	t.Helper()
	cmd := exec.Command(harness.Binary(t), "start", "--env")
	cmd.Env = append(variables, "KAFKA_METRICS_LISTENER=off")
	p := harness.StartProcess(t, "gracchus", cmd)
	return p, p.WaitFor(` msg=ready broker=(\d+)`, limit)[1]
}

// cleanupPolicy asks for the cleanup.policy of the topic state.
func cleanupPolicy(t *testing.T, port int, options ...kgo.Opt) (string, error) {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", port)), kgo.RequestRetries(0))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	described, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, "state")
	if err != nil {
		return "", err
	}
	for _, c := range described[0].Configs {
		if c.Key == "cleanup.policy" {
			return c.MaybeValue(), nil
		}
	}
	return "", described[0].Err
}

// TestVariablesOfBitnami runs a broker with TLS, users and ACLs as Bitnami's image sets them up for KRaft.
func TestVariablesOfBitnami(t *testing.T) {
	ca, mounted := harness.NewCA(t, "CA"), t.TempDir()
	pair, err1 := os.ReadFile(ca.Issue("broker", time.Hour))
	trusted, err2 := os.ReadFile(ca.File)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	second := strings.LastIndex(string(pair), "-----BEGIN")
	key, chain := string(pair[:second]), string(pair[second:])
	if !strings.Contains(key, "PRIVATE KEY") {
		key, chain = chain, key
	}
	write(t, mounted+"/certs/kafka.keystore.key", key)
	write(t, mounted+"/certs/kafka.keystore.pem", chain)
	write(t, mounted+"/certs/kafka.truststore.pem", string(trusted))
	withSASL, withTLS := harness.FreePort(t), harness.FreePort(t)
	startWith(t, "KAFKA_MOUNTED_CONF_DIR="+mounted, "KAFKA_CFG_LOG_DIRS="+t.TempDir(),
		"KAFKA_CFG_NODE_ID=0", "KAFKA_CFG_PROCESS_ROLES=controller,broker", "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@127.0.0.1:1",
		fmt.Sprintf("KAFKA_CFG_LISTENERS=CLIENT://127.0.0.1:%d,TLS://127.0.0.1:%d,CONTROLLER://127.0.0.1:1", withSASL, withTLS),
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,TLS:SSL,CONTROLLER:PLAINTEXT",
		"KAFKA_CFG_INTER_BROKER_LISTENER_NAME=CLIENT", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512",
		"KAFKA_INTER_BROKER_USER=broker", "KAFKA_INTER_BROKER_PASSWORD=c", "KAFKA_CLIENT_USERS=alice,bob", "KAFKA_CLIENT_PASSWORDS=a,b",
		"KAFKA_TLS_TYPE=PEM", "KAFKA_TLS_CLIENT_AUTH=required", "KAFKA_CREATE_TOPICS=state:1:1:compact",
		"KAFKA_CFG_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "KAFKA_CFG_SUPER_USERS=User:alice;User:CN=carol,O=Example;User:ANONYMOUS")

	for name, c := range map[string]struct {
		port   int
		option kgo.Opt
		served bool
	}{
		"PLAIN":              {withSASL, kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism()), true},
		"SCRAM":              {withSASL, kgo.SASL(scram.Auth{User: "alice", Pass: "a"}.AsSha256Mechanism()), true},
		"another's password": {withSASL, kgo.SASL(plain.Auth{User: "alice", Pass: "b"}.AsMechanism()), false},
		"a certificate":      {withTLS, kgo.DialTLSConfig(ca.Client(ca.Issue("carol", time.Hour))), true},
		"no certificate":     {withTLS, kgo.DialTLSConfig(ca.Client("")), false},
	} {
		if policy, err := cleanupPolicy(t, c.port, c.option); (err == nil) != c.served || c.served && policy != "compact" {
			t.Errorf("with %s: cleanup.policy %q, error %v; want to be served: %v", name, policy, err, c.served)
		}
	}
	if _, err := cleanupPolicy(t, withSASL, kgo.SASL(plain.Auth{User: "bob", Pass: "b"}.AsMechanism())); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a user without ACLs: error %v, want a denial", err)
	}
}

// Without an id, brokers get 1001, 1002 and so on from ZooKeeper, as with Kafka.
func TestGeneratedIDs(t *testing.T) {
	port, first := harness.FreePort(t), t.TempDir()
	file := write(t, filepath.Join(t.TempDir(), "zookeeper.properties"), fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\n", t.TempDir(), port))
	harness.StartProcess(t, "ZooKeeper", exec.Command(harness.Binary(t), "zookeeper", file))
	for _, c := range []struct{ dir, variable, want string }{
		{first, "", "1001"}, {t.TempDir(), "", "1002"}, {first, "", "1001"}, {first, "1001", "1001"},
	} {
		p, id := startWith(t, fmt.Sprint("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:", port), "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0", "KAFKA_LOG_DIRS="+c.dir, "KAFKA_BROKER_ID="+c.variable)
		if err := p.Signal(syscall.SIGTERM, limit); err != nil || id != c.want {
			t.Errorf("%+v: id %s, error %v", c, id, err)
		}
	}
}
