package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// credentials are what a client needs to log in once. Each client has a form of its own. It is nil or ""
// if the client cannot log in so.
type credentials struct {
	mechanism  string // "" on listeners without SASL, where only the certificate counts
	franz      sasl.Mechanism
	sarama     func(c *sarama.Config) // sets more than the mechanism
	java       string                 // sasl.jaas.config
	librdkafka []string               // name=value
	python     map[string]string      // arguments of kafka-python

	certificate string // file of CA.Issue; "" means none
}

// login is an attempt to log in, and whether it must succeed.
type login struct {
	credentials
	works bool
}

// patience is how long clients try that do not give up after a refusal.
func (l login) patience() time.Duration {
	if l.works {
		return 30 * time.Second
	}
	return 3 * time.Second
}

// plainCredentials are a name and a password for PLAIN.
func plainCredentials(user, password string) credentials {
	return credentials{
		mechanism:  "PLAIN",
		franz:      plain.Auth{User: user, Pass: password}.AsMechanism(),
		sarama:     func(c *sarama.Config) { c.Net.SASL.User, c.Net.SASL.Password = user, password },
		java:       fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;`, user, password),
		librdkafka: []string{"sasl.username=" + user, "sasl.password=" + password},
		python:     map[string]string{"sasl_plain_username": user, "sasl_plain_password": password},
	}
}

// loginListener is a listener where clients log in.
type loginListener struct {
	addr      string
	protocol  string      // SASL_PLAINTEXT or SASL_SSL
	authority *harness.CA // of its certificate, with SASL_SSL
}

// loginClient logs in and asks for metadata. It returns "ok" or the client's error.
type loginClient struct {
	name  string
	logIn func(t *testing.T, at loginListener, l login) string
	// insists is set for clients that do not give up after a refusal. They take too long to try all
	// wrong credentials everywhere.
	insists bool
	// can reports whether the client is capable of a login, at any broker.
	can func(c credentials) bool
}

// loginClients returns all clients. Those in other languages are started once.
func loginClients(t *testing.T, java *tools) []loginClient {
	python := startAnswering(t, exec.Command(harness.Fetch(t, "python"), "-W", "ignore", "clients/logins.py"))
	kcat := harness.Fetch(t, "kcat")
	return []loginClient{
		{name: "franz-go", logIn: logInFranz, can: func(c credentials) bool { return c.franz != nil }},
		{name: "sarama", logIn: logInSarama, can: func(c credentials) bool { return c.sarama != nil }},
		{name: "librdkafka", insists: true, can: func(c credentials) bool { return c.librdkafka != nil }, logIn: func(t *testing.T, at loginListener, l login) string { return logInKcat(t, kcat, at, l) }},
		{name: "kafka-python", insists: true, can: func(c credentials) bool { return c.python != nil && c.python["sasl_plain_username"] != oddUser }, logIn: func(t *testing.T, at loginListener, l login) string { return logInPython(t, python, at, l) }},
		{name: "Java", can: func(c credentials) bool { return c.java != "" }, logIn: func(t *testing.T, at loginListener, l login) string {
			return java.logIn(t, "login", javaSettings(at, l.credentials)...)
		}},
	}
}

func logInFranz(t *testing.T, at loginListener, l login) string {
	opts := []kgo.Opt{kgo.SeedBrokers(at.addr)}
	if l.franz != nil {
		opts = append(opts, kgo.SASL(l.franz))
	}
	if at.authority != nil {
		opts = append(opts, kgo.DialTLSConfig(at.authority.Client(l.certificate)))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return outcome(client.Ping(within(t, 30*time.Second)))
}

func outcome(err error) string {
	if err != nil {
		return err.Error()
	}
	return "ok"
}

func logInSarama(_ *testing.T, at loginListener, l login) string {
	cfg := saramaClient{version: sarama.MaxVersion}.config()
	if !l.works {
		cfg.Metadata.Retry.Max = 0
	}
	if l.mechanism != "" {
		cfg.Net.SASL.Enable, cfg.Net.SASL.Mechanism, cfg.Net.SASL.Version = true, sarama.SASLMechanism(l.mechanism), sarama.SASLHandshakeV1
		l.sarama(cfg)
	}
	if at.authority != nil {
		cfg.Net.TLS.Enable, cfg.Net.TLS.Config = true, at.authority.Client(l.certificate)
	}
	client, err := sarama.NewClient([]string{at.addr}, cfg)
	if err == nil {
		client.Close()
	}
	return outcome(err)
}

var kcatError = regexp.MustCompile(`: (SASL .*?|Disconnected.*?)( \(after|\n)`)

func logInKcat(t *testing.T, binary string, at loginListener, l login) string {
	args := []string{"-L", "-m", fmt.Sprint(l.patience().Seconds()), "-b", at.addr, "-X", "security.protocol=" + at.protocol}
	if l.mechanism != "" {
		args = append(args, "-X", "sasl.mechanism="+l.mechanism)
	}
	if at.authority != nil {
		args = append(args, "-X", "ssl.ca.location="+at.authority.File)
	}
	if l.certificate != "" {
		args = append(args, "-X", "ssl.certificate.location="+l.certificate, "-X", "ssl.key.location="+l.certificate)
	}
	for _, setting := range l.librdkafka {
		args = append(args, "-X", setting)
	}
	said, err := exec.CommandContext(within(t, time.Minute), binary, args...).CombinedOutput()
	if err == nil {
		return "ok"
	}
	if m := kcatError.FindSubmatch(said); m != nil {
		return string(m[1])
	}
	return string(said)
}

func logInPython(t *testing.T, p *answering, at loginListener, l login) string {
	settings := map[string]any{"bootstrap_servers": at.addr, "security_protocol": at.protocol, "bootstrap_timeout_ms": l.patience().Milliseconds()}
	if l.mechanism != "" {
		settings["sasl_mechanism"] = l.mechanism
	}
	if at.authority != nil {
		settings["ssl_cafile"] = at.authority.File
	}
	if l.certificate != "" {
		settings["ssl_certfile"], settings["ssl_keyfile"] = l.certificate, l.certificate
	}
	for name, value := range l.python {
		settings[name] = value
	}
	line, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	return p.ask(t, string(line))
}

// javaSettings returns the properties of a Java client.
func javaSettings(l loginListener, c credentials) []string {
	all := []string{"bootstrap.servers=" + l.addr, "security.protocol=" + l.protocol}
	if c.mechanism != "" {
		all = append(all, "sasl.mechanism="+c.mechanism, "sasl.jaas.config="+c.java)
	}
	if l.authority != nil {
		all = append(all, l.authority.Properties(c.certificate)...)
	}
	return all
}

// answering is a program that answers each line of its input.
type answering struct {
	cmd      *exec.Cmd
	in       io.WriteCloser
	out      *bufio.Reader
	unusable bool // it has ended, or has not answered
}

func startAnswering(t *testing.T, cmd *exec.Cmd) *answering {
	t.Helper()
	a := beginAnswering(t, cmd)
	t.Cleanup(a.end)
	return a
}

// beginAnswering is startAnswering for a program that outlives the test. The caller ends it.
func beginAnswering(t *testing.T, cmd *exec.Cmd) *answering {
	t.Helper()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return &answering{cmd: cmd, in: in, out: bufio.NewReader(out)}
}

// end ends the program if it still runs.
func (a *answering) end() {
	a.unusable = true
	a.in.Close()
	_ = a.cmd.Wait()
}

// ask returns the rest of the answer's line that begins with RESULT.
func (a *answering) ask(t *testing.T, line string) string {
	t.Helper()
	_, result := a.askUntil(t, line, "RESULT ")
	return strings.TrimSpace(result)
}

// askUntil reads the answer up to a line that begins with last. It returns the lines before that
// one, and the rest of that one.
func (a *answering) askUntil(t *testing.T, line, last string) (before, rest string) {
	t.Helper()
	if _, err := fmt.Fprintln(a.in, line); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(2*time.Minute, func() { _ = a.cmd.Process.Kill() }).Stop()
	var said strings.Builder
	for {
		answer, err := a.out.ReadString('\n')
		if rest, found := strings.CutPrefix(answer, last); found {
			return said.String(), rest
		}
		said.WriteString(answer)
		if err != nil {
			a.unusable = true
			t.Fatalf("%s ended after %q: %v\n%s", strings.Join(a.cmd.Args, " "), line, err, said.String())
		}
	}
}
