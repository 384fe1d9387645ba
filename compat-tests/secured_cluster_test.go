package compat

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// userCommand runs "gracchus user".
func userCommand(t *testing.T, input string, args ...string) string {
	t.Helper()
	cmd := exec.Command(harness.Binary(t), append([]string{"user"}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	return harness.Run(t, time.Minute, cmd)
}

// securedBroker is a broker of a cluster in which brokers log in to each other.
type securedBroker struct {
	*harness.Broker
	id      int
	open    string        // the address of the listener without a login
	at      loginListener // where users and brokers log in
	start   startBroker
	options harness.Options
}

// TestSecuredCluster runs a cluster of Gracchus and Kafka. Each of its brokers logs in to the others in
// another way: with Kerberos, SCRAM, PLAIN, or a certificate alone. They must log in again every two
// seconds, and no replica may fall behind. Users and delegation tokens that one side creates work on the
// other one.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	zookeeper := harness.ZooKeeper(t)
	// The brokers' user is there before the first broker starts.
	userCommand(t, "\ufeffamong us\r\n", "add", "broker", "--override", "zookeeper.connect="+zookeeper)
	brokers := startSecuredCluster(t, zookeeper)
	addrs := make([]string, len(brokers))
	for i, b := range brokers {
		addrs[i] = b.open // Kafka's Addr is that of any listener
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin, ctx := kadm.NewClient(client), within(t, 3*time.Minute)
	all := fmt.Sprint(len(brokers))
	if _, err := admin.CreateTopic(ctx, int32(len(brokers)), int16(len(brokers)), map[string]*string{"min.insync.replicas": &all}, "among"); err != nil {
		t.Fatal(err)
	}
	inSync := func() bool {
		topics, err := admin.ListTopics(within(t, 20*time.Second), "among")
		if err != nil {
			return false
		}
		for _, p := range topics["among"].Partitions {
			if len(p.ISR) != len(brokers) {
				return false
			}
		}
		return true
	}
	written := 0
	write := func(d time.Duration) {
		t.Helper()
		for end := time.Now().Add(d); time.Now().Before(end) || written < 5; written++ { // acks=all needs all brokers
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "among", Value: []byte("x")}).FirstErr(); err != nil {
				t.Fatalf("after %d records: %v", written, err)
			}
		}
	}
	write(5 * time.Second)
	if !inSync() {
		t.Error("a replica is not in sync")
	}
	t.Run("users", func(t *testing.T) { checkUsers(t, zookeeper, brokers) })

	for _, b := range brokers {
		if b.id == 2 {
			continue // Kafka's restart takes long
		}
		b.StopCleanly(t)
		b.Broker = b.start(t, b.options)
		poller.Until(t, "all replicas are in sync", inSync)
	}
	write(0)
	var ends kadm.ListedOffsets
	poller.Until(t, "all leaders say where their logs end", func() bool {
		ends, err = admin.ListEndOffsets(within(t, 20*time.Second), "among")
		return err == nil && ends.Error() == nil
	})
	kept := int64(0)
	ends.Each(func(o kadm.ListedOffset) { kept += o.Offset })
	if kept != int64(written) {
		t.Errorf("%d records are there, %d were written", kept, written)
	}
	for _, b := range brokers {
		said := b.Output()
		for _, wrong := range []string{"authentication failed", "Failed authentication", "among us", "pässword", "secret of alice", "shared secret",
			base64.StdEncoding.EncodeToString([]byte("among us")), base64.StdEncoding.EncodeToString([]byte("secret of alice"))} {
			if strings.Contains(said, wrong) && b.id != 2 {
				t.Errorf("the log of broker %d has %q:\n%s", b.id, wrong, b.Tail(40))
			}
		}
	}
	t.Logf("%d records", written)
}

// startSecuredCluster starts four brokers. Broker 2 is Kafka.
func startSecuredCluster(t *testing.T, zookeeper string) (brokers []*securedBroker) {
	t.Helper()
	kdc := harness.StartKDC(t, harness.KDCOptions{})
	authority := harness.NewCA(t, "authority")
	const login = "listener.name.login."
	const scramModule = `org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="among us";`
	common := append(authority.Properties(authority.Issue("broker", time.Hour)),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL,CERTIFICATE:SSL", "listener.name.certificate.ssl.client.auth=required",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,GSSAPI", "sasl.kerberos.service.name=kafka",
		login+`plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="among us" user_broker="among us";`,
		login+"scram-sha-256.sasl.jaas.config="+scramModule, login+"scram-sha-512.sasl.jaas.config="+scramModule,
		login+"gssapi.sasl.jaas.config="+kerberosLogin(kdc.Keytab("kafka/localhost"), "kafka/localhost")+";",
		"connections.max.reauth.ms=2000", "delegation.token.secret.key=shared secret", "controlled.shutdown.retry.backoff.ms=500", "zookeeper.session.timeout.ms=18000",
		"gracchus.shutdown.linger.ms=0")
	for i, own := range [][]string{
		{"inter.broker.listener.name=LOGIN", "sasl.mechanism.inter.broker.protocol=GSSAPI"},
		{"inter.broker.listener.name=LOGIN", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512"},
		{"inter.broker.listener.name=LOGIN", "sasl.mechanism.inter.broker.protocol=PLAIN"},
		{"inter.broker.listener.name=CERTIFICATE"},
	} {
		b := &securedBroker{id: i + 1, start: harness.StartGracchus, open: fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)), at: loginListener{addr: fmt.Sprintf("localhost:%d", harness.FreePort(t)), protocol: "SASL_SSL", authority: authority}}
		if b.id == 2 {
			b.start = harness.StartKafka
		}
		b.options = harness.Options{ZooKeeper: zookeeper, Dirs: []string{t.TempDir()}, JavaOpts: kdc.JavaOpts(), Properties: slices.Concat(common, own, []string{
			fmt.Sprintf("broker.id=%d", b.id),
			fmt.Sprintf("listeners=PLAINTEXT://%s,LOGIN://%s,CERTIFICATE://localhost:%d", b.open, b.at.addr, harness.FreePort(t)),
		})}
		brokers = append(brokers, b)
	}
	var starting sync.WaitGroup
	for _, b := range brokers {
		starting.Go(func() { b.Broker = b.start(t, b.options) })
	}
	starting.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return brokers
}

// checkUsers adds users in three ways, and lets them log in at Kafka and at Gracchus.
func checkUsers(t *testing.T, zookeeper string, brokers []*securedBroker) {
	tools := startTools(t)
	ours, kafka := brokers[0], brokers[1]
	userCommand(t, "pässword", "add", "by gracchus", "--mechanism", "scram-sha-256", "--override", "zookeeper.connect="+zookeeper)
	if said := tools.run("kafka.admin.ConfigCommand", "--zookeeper", zookeeper, "--alter", "--entity-type", "users", "--entity-name", "by kafka",
		"--add-config", "SCRAM-SHA-256=[iterations=8192,password=pässword]"); !strings.HasSuffix(said, "END 0\n") {
		t.Fatal(said)
	}
	setPassword(t, ours.Addr, scram256, "by request", "pässword")
	for _, b := range brokers[:2] {
		for _, user := range []string{"by gracchus", "by kafka", "by request"} {
			awaitLogin(t, b, scramCredentials(scram256, user, "pässword"), true)
		}
	}
	if listed := userCommand(t, "", "list", "--override", "zookeeper.connect="+zookeeper); !regexp.MustCompile(`^broker +SCRAM-SHA-512 +4096\nby gracchus +SCRAM-SHA-256 +4096\nby kafka +SCRAM-SHA-256 +8192\nby request +SCRAM-SHA-256 +4096\n$`).MatchString(listed) {
		t.Errorf("the users are\n%s", listed)
	}
	userCommand(t, "", "delete", "by kafka", "--override", "zookeeper.connect="+zookeeper)
	for _, b := range brokers[:2] {
		awaitLogin(t, b, scramCredentials(scram256, "by kafka", "pässword"), false)
	}

	alice := scramCredentials(scram512, "alice", "secret of alice")
	setPassword(t, ours.Addr, scram512, "alice", "secret of alice")
	awaitLogin(t, ours, alice, true)
	awaitLogin(t, kafka, alice, true)
	checkToken(t, ours, kafka, alice)
	checkToken(t, kafka, ours, alice)
	checkTokenTool(t, tools, ours, alice)
}

// awaitLogin waits until a login works, or does not work any more.
func awaitLogin(t *testing.T, b *securedBroker, c credentials, works bool) {
	t.Helper()
	poller.Until(t, fmt.Sprintf("login at broker %d with %s works: %v", b.id, c.mechanism, works), func() bool {
		return (logInFranz(t, b.at, login{c, works}) == "ok") == works
	})
}

// request sends a request to a broker as a client that is logged in.
func request[R kmsg.Response](t *testing.T, b *securedBroker, c credentials, req kmsg.Request) R {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.at.addr), kgo.DialTLSConfig(b.at.authority.Client("")), kgo.SASL(c.franz))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Ping(within(t, 30*time.Second)); err != nil {
		t.Fatal(err)
	}
	resp, err := client.Broker(b.id).Request(within(t, 30*time.Second), req)
	if err != nil {
		t.Fatalf("%s at broker %d: %v", kmsg.NameForKey(req.Key()), b.id, err)
	}
	return resp.(R)
}

// checkToken creates a delegation token at one broker and uses it at another one.
func checkToken(t *testing.T, at, other *securedBroker, owner credentials) {
	t.Helper()
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.MaxLifetimeMillis = time.Hour.Milliseconds()
	create.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "broker"}}
	token := request[*kmsg.CreateDelegationTokenResponse](t, at, owner, create)
	if token.ErrorCode != 0 || token.PrincipalName != "alice" || token.MaxTimestamp-token.IssueTimestamp != create.MaxLifetimeMillis {
		t.Fatalf("broker %d: %+v", at.id, token)
	}
	for _, mechanism := range []string{scram256, scram512} {
		awaitLogin(t, other, tokenCredentials(mechanism, token.TokenID, token.HMAC), true)
	}
	byToken := tokenCredentials(scram256, token.TokenID, token.HMAC)
	if again := request[*kmsg.CreateDelegationTokenResponse](t, other, byToken, create); again.ErrorCode != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("broker %d gives a token to a client with a token: %+v", other.id, again)
	}

	describe := kmsg.NewPtrDescribeDelegationTokenRequest()
	describe.Owners = nil
	var seen []string
	for _, m := range []*securedBroker{at, other} {
		resp := request[*kmsg.DescribeDelegationTokenResponse](t, m, owner, describe)
		i := slices.IndexFunc(resp.TokenDetails, func(d kmsg.DescribeDelegationTokenResponseTokenDetail) bool { return d.TokenID == token.TokenID })
		if i < 0 {
			t.Fatalf("broker %d does not show the token: %+v", m.id, resp)
		}
		seen = append(seen, fmt.Sprintf("%+v", resp.TokenDetails[i]))
	}
	if seen[0] != seen[1] {
		t.Errorf("the brokers show different tokens:\n%s\n%s", seen[0], seen[1])
	}

	renew := kmsg.NewPtrRenewDelegationTokenRequest()
	renew.HMAC, renew.RenewTimeMillis = token.HMAC, time.Minute.Milliseconds()
	if resp := request[*kmsg.RenewDelegationTokenResponse](t, other, owner, renew); resp.ErrorCode != 0 || resp.ExpiryTimestamp >= token.ExpiryTimestamp {
		t.Errorf("broker %d renews it: %+v", other.id, resp)
	}
	expire := kmsg.NewPtrExpireDelegationTokenRequest()
	expire.HMAC, expire.ExpiryPeriodMillis = token.HMAC, -1
	if resp := request[*kmsg.ExpireDelegationTokenResponse](t, other, owner, expire); resp.ErrorCode != 0 {
		t.Errorf("broker %d deletes it: %+v", other.id, resp)
	}
	for _, m := range []*securedBroker{at, other} {
		awaitLogin(t, m, byToken, false)
	}
}

// checkTokenTool uses Kafka's command for delegation tokens.
func checkTokenTool(t *testing.T, tools *tools, m *securedBroker, owner credentials) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	settings := javaSettings(m.at, owner)
	if err := os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		t.Helper()
		said := tools.run("org.apache.kafka.tools.DelegationTokenCommand", append([]string{"--bootstrap-server", m.at.addr, "--command-config", file}, args...)...)
		if !strings.HasSuffix(said, "END 0\n") {
			t.Fatalf("%v: %s", args, said)
		}
		return said
	}
	created := regexp.MustCompile(`(?m)^(\S{22})\s+(\S{88})\s+User:alice`).FindStringSubmatch(run("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob"))
	if created == nil {
		t.Fatal("the command shows no new token")
	}
	// Any of the brokers may answer, and learns of a change a little later. Without an owner, the command
	// asks for no tokens.
	poller.Until(t, "the command describes the token", func() bool {
		said := run("--describe", "--owner-principal", "User:alice")
		return strings.Contains(said, created[1]) && strings.Contains(said, "User:bob")
	})
	run("--renew", "--renew-time-period", "-1", "--hmac", created[2])
	run("--expire", "--expiry-time-period", "-1", "--hmac", created[2])
	poller.Until(t, "the token is gone", func() bool {
		return !strings.Contains(run("--describe", "--owner-principal", "User:alice"), created[1])
	})
}

// TestUsersWithKafkasTools changes the users of a broker with an embedded ZooKeeper.
func TestUsersWithKafkasTools(t *testing.T) {
	t.Parallel()
	zk := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	b := startWithLogins(t, harness.StartGracchus, harness.Options{Properties: []string{"gracchus.zookeeper.listen=" + zk}})
	tools := startTools(t)
	config := func(where ...string) func(want string, args ...string) {
		return func(want string, args ...string) {
			t.Helper()
			if said := tools.run("kafka.admin.ConfigCommand", append(append(where, "--entity-type", "users"), args...)...); !regexp.MustCompile(want).MatchString(said) {
				t.Errorf("%v %v: %s", where, args, said)
			}
		}
	}
	byRequest, byZooKeeper := config("--bootstrap-server", b.Addr), config("--zookeeper", zk)
	l := b.listeners["LOGIN"]
	works := func(user, password string, works bool) {
		t.Helper()
		poller.Until(t, fmt.Sprintf("%s can log in: %v", user, works), func() bool {
			return (logInFranz(t, l, login{scramCredentials(scram512, user, password), works}) == "ok") == works
		})
	}
	byZooKeeper("END 0\n$", "--entity-name", "carol", "--alter", "--add-config", "SCRAM-SHA-512=[password=one]")
	works("carol", "one", true)
	byRequest("END 0\n$", "--entity-name", "carol", "--alter", "--add-config", "SCRAM-SHA-512=[iterations=5000,password=two]")
	works("carol", "two", true)
	works("carol", "one", false)
	byRequest(`SCRAM credential configs for user-principal 'carol' are SCRAM-SHA-512=iterations=5000`, "--entity-name", "carol", "--describe")
	byRequest("END 0\n$", "--entity-name", "carol", "--alter", "--delete-config", "SCRAM-SHA-512")
	works("carol", "two", false)
}
