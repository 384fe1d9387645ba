package compat

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRecordLogins records what clients send when they log in at Kafka 3.9.2, what Kafka and ZooKeeper
// say when Kafka logs in there, and Kafka's delegation tokens. The files go to the testdata folders of
// the packages that decode them.
func TestRecordLogins(t *testing.T) {
	if *recordTraffic == "" {
		t.Skip("this is no test: scripts/record-traffic RecordLogins records logins with it")
	}
	kdc := harness.StartKDC(t, harness.KDCOptions{})
	z := securedZooKeeper(t, digestModule+` required user_kafka="zk secret"`)
	said := &recording{frames: map[string][]byte{}}
	relay := harness.StartRelay(t, z.Addr(), func() harness.Watcher { return &zooKeeperWatcher{to: said, sent: map[int32]string{}} })
	keytab := kdc.Keytab("kafka/localhost")
	r := loginRecorder{listener: fmt.Sprintf("localhost:%d", harness.FreePort(t)), kcat: harness.Fetch(t, "kcat")}
	settings := slices.Concat(scramSettings(scram256), scramSettings(scram512), oauthSettings)
	for i := range settings {
		settings[i] = strings.ReplaceAll(settings[i], "LISTENER", "login")
	}
	b := harness.StartKafka(t, harness.Options{
		ZooKeeper: relay.Addr + "/recorded",
		JavaOpts:  loginFile(t, map[string]string{"Client": digestModule + ` required username="kafka" password="zk secret"`}) + " " + kdc.JavaOpts(),
		Properties: append(settings, "listeners=PLAINTEXT://127.0.0.1:0,LOGIN://"+r.listener, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI", "sasl.kerberos.service.name=kafka", "delegation.token.secret.key=shared secret",
			"listener.name.login.gssapi.sasl.jaas.config="+kerberosLogin(keytab, "kafka/localhost")+";"),
	})
	writeDigestLogin(t, said)

	const password = "p=a,s"
	var token *kmsg.CreateDelegationTokenResponse
	for _, user := range []string{"alice", oddUser} {
		for _, mechanism := range []string{scram256, scram512} {
			setPassword(t, b.Addr, mechanism, user, password)
			r.await(t, scramCredentials(mechanism, user, password))
		}
		token = r.createToken(t, scramCredentials(scram256, user, password))
	}
	writeTokens(t, z.Addr()+"/recorded")

	for _, setting := range append(kdc.Env(), "JAVA_TOOL_OPTIONS="+kdc.JavaOpts()) {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(name, value)
	}
	r.java = &tools{t, startAnswering(t, toolsCommand(t))}

	byToken := tokenCredentials(scram256, token.TokenID, token.HMAC)
	byToken.librdkafka = nil // it cannot use one
	r.await(t, byToken)
	lines := r.record(t, byToken, 2)
	for _, mechanism := range []string{scram256, scram512} {
		for _, user := range []string{"alice", oddUser} {
			lines = append(lines, r.record(t, scramCredentials(mechanism, user, password), 2)...)
		}
	}
	writeSeeds(t, "security/scram/testdata/logins.txt", "client, first and final message", lines)

	oauth := oauthCredentials("alice", "kafka")
	extended := credentials{mechanism: oauth.mechanism, java: strings.TrimSuffix(oauth.java, ";") + ` unsecuredLoginExtension_traceId="1 2";`}
	writeSeeds(t, "security/oauth/testdata/logins.txt", "client, first message", append(r.record(t, oauth, 1), r.record(t, extended, 1)...))

	alice := kdc.Keytab("alice")
	lines = r.record(t, credentials{mechanism: "GSSAPI", java: kerberosLogin(alice, "alice") + ";",
		librdkafka: []string{"sasl.kerberos.service.name=kafka", "sasl.kerberos.keytab=" + alice, "sasl.kerberos.principal=alice"}}, 1)
	for i := range lines {
		lines[i] = append(lines[i], time.Now().UTC().Format(time.RFC3339))
	}
	writeSeeds(t, "security/kerberos/testdata/logins.txt", "client, first token for the service whose keys are in kafka.keytab, time", lines)
	keys, err := os.ReadFile(keytab)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, "security/kerberos/testdata/kafka.keytab", string(keys))
}

// loginRecorder lets clients log in at a listener, and records what they send.
type loginRecorder struct {
	listener string
	java     *tools
	kcat     string
}

// record returns a line for Java's client, and one for librdkafka if it can use the credentials. Each
// has the client and its first tokens.
func (r loginRecorder) record(t *testing.T, c credentials, tokens int) [][]string {
	t.Helper()
	version, err := exec.Command(r.kcat, "-V").Output()
	if err != nil {
		t.Fatal(err)
	}
	clients := map[string]func(at loginListener) string{
		"Java 3.9.2": func(at loginListener) string {
			return r.java.logIn(t, "login", append(javaSettings(at, c), "sasl.kerberos.service.name=kafka")...)
		},
		string(regexp.MustCompile(`librdkafka [0-9.]+`).Find(version)): func(at loginListener) string {
			return logInKcat(t, r.kcat, at, login{c, true})
		},
	}
	var lines [][]string
	for name, logIn := range clients {
		if c.librdkafka == nil && strings.HasPrefix(name, "librdkafka") {
			continue
		}
		sent := make(tokenWatcher, 100)
		relay := harness.StartRelay(t, r.listener, func() harness.Watcher { return sent })
		_, port, _ := net.SplitHostPort(relay.Addr)
		if said := logIn(loginListener{addr: "localhost:" + port, protocol: "SASL_PLAINTEXT"}); said != "ok" {
			t.Fatalf("%s, %s: %s", name, c.mechanism, said)
		}
		line := []string{name}
		for range tokens {
			line = append(line, <-sent)
		}
		lines = append(lines, line)
	}
	slices.SortFunc(lines, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	return lines
}

// await waits until a login works.
func (r loginRecorder) await(t *testing.T, c credentials) {
	t.Helper()
	poller.Until(t, "the login works", func() bool { return logInFranz(t, loginListener{addr: r.listener}, login{c, true}) == "ok" })
}

func (r loginRecorder) createToken(t *testing.T, owner credentials) *kmsg.CreateDelegationTokenResponse {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.listener), kgo.SASL(owner.franz))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = -1
	req.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "CN=bob,O=a b"}}
	resp, err := req.RequestWith(within(t, time.Minute), client)
	if err != nil || resp.ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	return resp
}

// tokenWatcher gets the tokens in SaslAuthenticate requests.
type tokenWatcher chan string

func (w tokenWatcher) Request(frame []byte) {
	var header struct{ key, version, clientID int16 }
	if len(frame) < 10 {
		return
	}
	header.key, header.version = int16(frame[0])<<8|int16(frame[1]), int16(frame[2])<<8|int16(frame[3])
	header.clientID = max(0, int16(frame[8])<<8|int16(frame[9]))
	req := kmsg.NewPtrSASLAuthenticateRequest()
	if header.key != req.Key() {
		return
	}
	req.Version = header.version
	body := frame[10+int(header.clientID):]
	if req.IsFlexible() {
		body = body[1:] // the header has no tagged fields
	}
	if req.ReadFrom(body) == nil {
		w <- string(req.SASLAuthBytes)
	}
}

func (w tokenWatcher) Response([]byte) {}

// writeDigestLogin writes the tokens of a login at ZooKeeper.
func writeDigestLogin(t *testing.T, said *recording) {
	t.Helper()
	said.mu.Lock()
	defer said.mu.Unlock()
	var lines [][]string
	for kind, frame := range said.frames {
		for prefix, header := range map[string]int{"request 102, ": 8, "response 102, ": 16} {
			if token := frame[min(len(frame), header+4):]; strings.HasPrefix(kind, prefix) && len(token) > 0 {
				from := map[int]string{8: "Kafka 3.9.2", 16: "ZooKeeper 3.8.4"}[header]
				lines = append(lines, []string{from, string(token)})
			}
		}
	}
	slices.SortFunc(lines, slices.Compare)
	if len(lines) != 3 {
		t.Fatalf("%q; want a challenge, a response and the server's proof", lines)
	}
	writeSeeds(t, "security/digestmd5/testdata/login.txt", "sender, message", lines)
}

// writeTokens writes the znodes of delegation tokens.
func writeTokens(t *testing.T, connect string) {
	t.Helper()
	conn, root := dialZooKeeper(t, connect)
	const parent = "/delegation_token/tokens"
	ids, _, err := conn.Children(root + parent)
	if err != nil || len(ids) == 0 {
		t.Fatal(ids, err)
	}
	text := "# Delegation tokens of Apache Kafka 3.9.2, recorded by scripts/record-traffic RecordLogins: path, kind, data version, data.\n"
	for _, id := range ids {
		data, stat, err := conn.Get(root + parent + "/" + id)
		if err != nil {
			t.Fatal(err)
		}
		text += fmt.Sprintf("%s/%s\tpersistent\tv%d\t%s\n", parent, id, stat.Version, data)
	}
	writeFile(t, "zkmeta/testdata/kafka-3.9.2-tokens.tsv", text)
}

// writeSeeds writes lines for traffic.Lines.
func writeSeeds(t *testing.T, file, fields string, lines [][]string) {
	t.Helper()
	text := "# Recorded by scripts/record-traffic RecordLogins, with Apache Kafka 3.9.2 as the broker: " + fields + ".\n"
	for _, line := range lines {
		for i := range line[1:] {
			line[i+1] = strconv.QuoteToASCII(line[i+1])
		}
		text += strings.Join(line, "\t") + "\n"
	}
	writeFile(t, file, text)
}

func writeFile(t *testing.T, file, content string) {
	t.Helper()
	path := filepath.Join(harness.Repository(), file)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(content), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
