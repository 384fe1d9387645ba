package compat

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// addressOf returns the address of one of a broker's listeners.
func addressOf(b *harness.Broker, listener string) string {
	return b.WaitFor(`ready.*[=,"]`+listener+`://([^\s",]+)`, time.Minute)[1]
}

// franzTLS returns a client of a listener with TLS.
func franzTLS(t *testing.T, b *harness.Broker, address string, settings *tls.Config, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return franz(t, b, append([]kgo.Opt{kgo.SeedBrokers(address), kgo.DialTLSConfig(settings)}, opts...)...)
}

// TestTLS connects several clients to one broker, with and without certificates.
func TestTLS(t *testing.T) {
	t.Parallel()
	authority, other := harness.NewCA(t, "authority"), harness.NewCA(t, "other")
	alice := authority.Issue("alice", time.Hour)
	b := harness.StartGracchus(t, harness.Options{Properties: append(authority.Properties(authority.Issue("broker", time.Hour)),
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,STRICT://127.0.0.1:0,OLD://127.0.0.1:0",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,STRICT:SSL,OLD:SSL",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
		"listener.name.strict.ssl.client.auth=required", "listener.name.strict.ssl.principal.mapping.rules=RULE:^CN=([^,]+),O=Example$/$1/U",
		"listener.name.ssl.ssl.client.auth=requested", "listener.name.old.ssl.enabled.protocols=TLSv1.2")})
	anybody, strict, old := addressOf(b, "SSL"), addressOf(b, "STRICT"), addressOf(b, "OLD")

	t.Run("franz-go", func(t *testing.T) {
		for i, address := range []string{anybody, strict, old} {
			topic := fmt.Sprint("tls-", i)
			createTopic(t, b, topic, partitions, map[string]string{})
			client := franzTLS(t, b, address, authority.Client(alice), kgo.ProducerBatchMaxBytes(900<<10), kgo.ConsumeTopics(topic))
			produce(t, client, topic, partitions, 0, 3*count)
			checkTopic(t, b, topic, partitions, 3*count)
			for n := 0; n < 3*count; {
				fetches := client.PollFetches(within(t, time.Minute))
				if err := fetches.Err(); err != nil {
					t.Fatal(err)
				}
				n += fetches.NumRecords()
			}
		}
	})
	t.Run("principals", func(t *testing.T) {
		createTopic(t, b, "tls-secret", 1, map[string]string{})
		acls := kadm.NewACLs().Topics("tls-secret").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite).Allow("User:ALICE", "User:CN=bob,O=Example").AllowHosts("*")
		if _, err := kadm.NewClient(franz(t, b)).CreateACLs(within(t, time.Minute), acls); err != nil {
			t.Fatal(err)
		}
		bob := authority.Issue("bob", time.Hour)
		for _, c := range []struct {
			who, address, certificate string
			allowed                   bool
		}{
			{"ALICE", strict, alice, true}, {"BOB", strict, bob, false}, {"CN=bob,O=Example", anybody, bob, true},
			{"CN=alice,O=Example", anybody, alice, false}, {"ANONYMOUS", anybody, "", false}, {"ANONYMOUS", old, alice, false},
		} {
			client := franzTLS(t, b, c.address, authority.Client(c.certificate))
			err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "tls-secret", Value: []byte(c.who)}).FirstErr()
			if c.allowed && err != nil || !c.allowed && !errors.Is(err, kerr.TopicAuthorizationFailed) {
				t.Errorf("%s, who may write: %v: %v", c.who, c.allowed, err)
			}
		}
	})
	t.Run("kcat", func(t *testing.T) {
		binary := harness.Fetch(t, "kcat")
		for i, address := range []string{anybody, strict, old} {
			kcat := func(input string, args ...string) string {
				args = append([]string{"-b", address, "-X", "security.protocol=ssl", "-X", "ssl.ca.location=" + authority.File, "-t", fmt.Sprint("tls-kcat-", i)}, args...)
				if address == strict {
					args = append(args, "-X", "ssl.certificate.location="+alice, "-X", "ssl.key.location="+alice)
				}
				cmd := exec.Command(binary, args...)
				cmd.Stdin = strings.NewReader(input)
				return harness.Run(t, time.Minute, cmd)
			}
			lines := strings.Repeat("some text\n", 1000)
			kcat(lines, "-P")
			if got := kcat("", "-C", "-o", "beginning", "-e", "-q"); got != lines {
				t.Errorf("read %d bytes, wrote %d", len(got), len(lines))
			}
		}
	})
	t.Run("Java", func(t *testing.T) {
		tools := startTools(t)
		for i, address := range []string{strict, old} {
			file := filepath.Join(t.TempDir(), "client.properties")
			properties := append(authority.Properties(alice), "security.protocol=SSL", "bootstrap.servers="+address)
			if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
			topic := fmt.Sprint("tls-java-", i)
			if said := tools.run("org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--num-records", "2000", "--record-size", "1000", "--throughput", "-1", "--producer.config", file); !strings.Contains(said, "2000 records sent") {
				t.Error(said)
			}
			if said := tools.run("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", address, "--consumer.config", file, "--topic", topic, "--from-beginning",
				"--max-messages", "2000", "--timeout-ms", "60000"); !strings.Contains(said, "Processed a total of 2000 messages") {
				t.Errorf("%.2000s", said)
			}
		}
	})
	t.Run("refused", func(t *testing.T) {
		for _, c := range []struct {
			name, address string
			settings      *tls.Config
			learns, log   string
		}{
			{"the client trusts another authority", anybody, other.Client(""), "unknown authority", "does not accept the broker's certificate"},
			{"no certificate", strict, authority.Client(""), "certificate", "didn't provide a certificate"},
			{"expired", strict, authority.Client(authority.Issue("late", -time.Hour)), "certificate", "has expired"},
			{"certificate of another authority", strict, authority.Client(other.Issue("mallory", time.Hour)), "certificate", "unknown authority"},
		} {
			presented := c.settings.Certificates
			if len(presented) > 0 { // although the broker names its authority
				c.settings.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &presented[0], nil }
			}
			conn, err := tls.Dial("tcp", c.address, c.settings)
			if err == nil {
				_ = conn.SetDeadline(time.Now().Add(time.Minute))
				_, err = conn.Read(make([]byte, 1))
				conn.Close()
			}
			if err == nil || !strings.Contains(err.Error(), c.learns) {
				t.Errorf("%s: the client learns %v", c.name, err)
			}
			b.WaitFor("TLS handshake failed.*"+c.log, time.Minute)
		}
	})
}

// New certificates replace the old ones while clients connect and produce all the time. No connection
// fails.
func TestTLSRenewal(t *testing.T) {
	t.Parallel()
	authority := harness.NewCA(t, "authority")
	current := authority.Issue("broker", time.Hour)
	b := harness.StartGracchus(t, harness.Options{Properties: append(authority.Properties(current), "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0")})
	address := addressOf(b, "SSL")
	settings := authority.Client("")
	createTopic(t, b, "renewal", 1, map[string]string{})

	var serial atomic.Value // of the newest connection's certificate
	var load sync.WaitGroup
	stopped := within(t, 3*time.Minute)
	stopped, stop := context.WithCancel(stopped)
	for range 4 {
		load.Go(func() {
			for stopped.Err() == nil {
				conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", address, settings)
				if err != nil {
					t.Errorf("a connection has failed: %v", err)
					return
				}
				serial.Store(conn.ConnectionState().PeerCertificates[0].SerialNumber.String())
				conn.Close()
			}
		})
	}
	client := franzTLS(t, b, address, settings)
	load.Go(func() {
		for i := 0; stopped.Err() == nil; i++ {
			if err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "renewal", Value: []byte(fmt.Sprint(i))}).FirstErr(); err != nil {
				t.Errorf("record %d: %v", i, err)
				return
			}
		}
	})
	poller.Until(t, "there are connections", func() bool { return serial.Load() != nil })
	change := func(name, value string) error {
		changes := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}}
		answers, err := kadm.NewClient(franz(t, b)).AlterBrokerConfigs(within(t, time.Minute), changes, 1)
		if err != nil {
			t.Fatal(err)
		}
		return answers[0].Err
	}
	const location = "listener.name.ssl.ssl.keystore.location"
	for i := range 4 {
		before := serial.Load()
		file := authority.Issue("broker", time.Hour)
		name, value := "log.cleaner.backoff.ms", fmt.Sprint(15000+i) // any change makes the broker read a changed file again
		if i%2 > 0 {
			current = fmt.Sprint(file, i)
			name, value = location, current
		}
		if err := os.Rename(file, current); err != nil {
			t.Fatal(err)
		}
		if err := change(name, value); err != nil {
			t.Fatal(err)
		}
		poller.Until(t, "new connections have the new certificate", func() bool { return serial.Load() != before })
	}
	if err := change(location, authority.Issue("somebody else", time.Hour)); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("a certificate with another subject: %v", err)
	}
	stop()
	load.Wait()
}

func TestTLSToZooKeeper(t *testing.T) {
	t.Parallel()
	authority := harness.NewCA(t, "authority")
	server, broker := authority.Issue("zookeeper", time.Hour), authority.Issue("broker", time.Hour)
	port := harness.FreePort(t)
	z := harness.StartZooKeeper(t, "secureClientPort="+fmt.Sprint(port), "secureClientPortAddress=127.0.0.1", "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
		"ssl.keyStore.location="+server, "ssl.keyStore.type=PEM", "ssl.trustStore.location="+authority.File, "ssl.trustStore.type=PEM")
	b := harness.StartGracchus(t, harness.Options{ZooKeeper: fmt.Sprintf("localhost:%d/kafka", port), Properties: []string{
		"zookeeper.ssl.client.enable=true", "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
		"zookeeper.ssl.keystore.location=" + broker, "zookeeper.ssl.truststore.location=" + authority.File, "zookeeper.set.acl=true"}})
	conn, root := dialZooKeeper(t, z.Addr()+"/kafka")
	if acl, _, err := conn.GetACL(root + "/brokers/ids"); err != nil || acl[0].Scheme != "x509" || acl[0].ID != "CN=broker,O=Example" {
		t.Errorf("the znodes belong to %v, %v", acl, err)
	}
	createTopic(t, b, "zookeeper", partitions, map[string]string{})
	produce(t, franz(t, b), "zookeeper", partitions, 0, count)
	checkTopic(t, b, "zookeeper", partitions, count)
	b.StopCleanly(t)
}
