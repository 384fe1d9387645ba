package config

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// withLogins are settings of a broker with a listener for clients and one for brokers, which log in.
var withLogins = []string{
	"listeners=EXT://:9093,INT://:9094", "listener.security.protocol.map=EXT:SASL_PLAINTEXT,INT:SASL_PLAINTEXT", "inter.broker.listener.name=INT",
	"advertised.listeners=EXT://a:9093,INT://a:9094",
	"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
	"listener.name.ext.plain.sasl.jaas.config=" + jaas.Plain + ` required user_alice="secret";`,
	"listener.name.int.plain.sasl.jaas.config=" + jaas.Plain + ` required username=broker password="secret" user_broker="secret";`,
}

// loginFile puts a login file with this content into KAFKA_OPTS.
func loginFile(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kafka server jaas.conf")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(jvm.Variable, `-Xmx1g -Djava.security.auth.login.config="`+file+`" -Dname=bob`)
	return file
}

func TestSASL(t *testing.T) {
	s, report, err := Load("", append(withLogins, "connections.max.reauth.ms=1000", "listener.name.ext.connections.max.reauth.ms=2000",
		"listener.name.ext.plain.connections.max.reauth.ms=3000", "listener.name.int.sasl.server.max.receive.size=100", "connection.failed.authentication.delay.ms=7"))
	if err != nil || report.Warnings != nil || report.Ignored != nil || report.Unknown != nil {
		t.Fatalf("%+v, %v", report, err)
	}
	b := s.Broker()
	want := map[string]SASL{
		"EXT": {MaxTokenBytes: 524288, Mechanisms: []Mechanism{{Name: "PLAIN", MaxSession: 3 * time.Second, Logins: []jaas.Entry{
			{Class: jaas.Plain, Flag: "required", Options: map[string]string{"user_alice": "secret"}}}}}},
		"INT": {MaxTokenBytes: 100, Mechanisms: []Mechanism{{Name: "PLAIN", MaxSession: time.Second, Logins: []jaas.Entry{
			{Class: jaas.Plain, Flag: "required", Options: map[string]string{"username": "broker", "password": "secret", "user_broker": "secret"}}}}}},
	}
	if !reflect.DeepEqual(b.SASL, want) || b.Network.FailedLoginDelay != 7*time.Millisecond {
		t.Errorf("got %#v, %v", b.SASL, b.Network.FailedLoginDelay)
	}
	if m, ok := b.OwnLogin("INT"); !ok || !reflect.DeepEqual(m, want["INT"].Mechanisms[0]) {
		t.Errorf("own login: %v, %v", m, ok)
	}
	if _, ok := b.OwnLogin("NONE"); ok {
		t.Error("there is no such listener")
	}
	for _, e := range s.DescribeBroker() {
		if strings.Contains(e.Value, "secret") || slices.ContainsFunc(e.Synonyms, func(s Synonym) bool { return !s.Null && strings.Contains(s.Value, "secret") }) {
			t.Errorf("DescribeConfigs shows a password: %+v", e)
		}
	}
}

func TestLoginFile(t *testing.T) {
	withoutProperties := withLogins[:len(withLogins)-2]
	loginFile(t, "\ufeffKafkaServer {\r\n  "+jaas.Plain+" required username=broker password=secret user_broker=secret;\r\n};\r\n"+
		"ext.KafkaServer {\r\n  "+jaas.Scram+" required;\r\n  "+jaas.Plain+" required user_bob=\"${name}\";\r\n};\r\nKafkaClient { com.example.Other required; };\r\n")
	s, report, err := Load("", append(slices.Clone(withoutProperties), "password.encoder.secret=s"))
	if err != nil || report.Warnings != nil {
		t.Fatalf("%+v, %v", report, err)
	}
	b := s.Broker()
	ext, _ := b.SASL["EXT"].Mechanism("PLAIN")
	if password, ok := jaas.Option(ext.Logins, jaas.Plain, "user_bob"); !ok || password != "bob" || len(ext.Logins) != 2 {
		t.Errorf("EXT has %v", ext.Logins)
	}
	if m, ok := b.OwnLogin("INT"); !ok || m.Logins[0].Options["username"] != "broker" {
		t.Errorf("INT has %v", m.Logins)
	}
	if b.JVM.Properties["name"] != "bob" || len(b.JVM.logins["KafkaClient"]) != 1 {
		t.Errorf("JVM %v", b.JVM)
	}
	// A property is stronger than the file, and the file is not read again.
	t.Setenv(jvm.Variable, "")
	must(t, s.SetBrokerOverrides(encrypted(t, s, "listener.name.ext.plain.sasl.jaas.config", withoutName(withLogins[6]))))
	if ext, _ = s.Broker().SASL["EXT"].Mechanism("PLAIN"); len(ext.Logins) != 1 || ext.Logins[0].Options["user_alice"] != "secret" {
		t.Errorf("EXT has %v", ext.Logins)
	}
}

// encrypted returns a dynamic configuration with a password as it is in ZooKeeper.
func encrypted(t *testing.T, s *Settings, name, value string) map[string]string {
	t.Helper()
	text, err := s.EncryptDynamic(name, value)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{name: text}
}

func withoutName(setting string) string {
	_, value, _ := strings.Cut(setting, "=")
	return value
}

func TestWrongLoginFiles(t *testing.T) {
	file := loginFile(t, "KafkaServer {\n  "+jaas.Plain+" required user_a=1verysecret;\n};")
	if _, _, err := Load("", nil); err == nil || !strings.Contains(err.Error(), file+": line 2, column 75: the value") || strings.Contains(err.Error(), "verysecret") {
		t.Error(err)
	}
	loginFile(t, "KafkaServer { com.example.Module required; };")
	if _, _, err := Load("", nil); err != nil {
		t.Errorf("nothing uses the section: %v", err)
	}
	if _, _, err := Load("", withLogins[:len(withLogins)-2]); err == nil || !strings.Contains(err.Error(), "section KafkaServer: the login module com.example.Module is not supported") {
		t.Error(err)
	}
	for value, want := range map[string]string{
		"/no/such/file":      "KAFKA_OPTS: java.security.auth.login.config: cannot read /no/such/file: ",
		"=/no/such/file":     "cannot read /no/such/file: ",
		"file:///no/such%20": "cannot read /no/such : ",
		"file:/no/such":      "cannot read /no/such: ",
		"http://127.0.0.1/x": "http://127.0.0.1/x: a URL is not supported",
	} {
		t.Setenv(jvm.Variable, "-Djava.security.auth.login.config="+value)
		if _, _, err := Load("", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", value, err)
		}
	}
}

func TestWrongLogins(t *testing.T) {
	const ext, plain = "listener.name.ext.plain.sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule"
	for setting, want := range map[string]string{
		"sasl.enabled.mechanisms=":                                         "sasl.enabled.mechanisms: \"\" is not accepted here; it takes at least one mechanism",
		"sasl.enabled.mechanisms=PLAIN,CRAM-MD5":                           "sasl.enabled.mechanisms: \"CRAM-MD5\"",
		"listener.name.ext.sasl.enabled.mechanisms=plain":                  "sasl.enabled.mechanisms: \"plain\" is not accepted here; it takes for listener EXT only",
		"sasl.mechanism.inter.broker.protocol=GSSAPI":                      "sasl.mechanism.inter.broker.protocol: \"GSSAPI\" is not accepted here; it takes one of sasl.enabled.mechanisms of listener INT, which brokers use among themselves: PLAIN",
		ext + "=" + plain + " required user_a=verysecret":                  ext + ": character 83: the semicolon",
		ext + "=com.sun.security.auth.module.JndiLoginModule required;":    ext + ": the login module com.sun.security.auth.module.JndiLoginModule is not supported",
		ext + "=com.sun.security.auth.module.LdapLoginModule required;":    "LdapLoginModule is not supported",
		"listener.name.int.plain.sasl.jaas.config=" + plain + " required;": "the login module for PLAIN of listener INT needs the options username and password",
		"listener.name.ext.plain.sasl.server.callback.handler.class=a.B":   `listener.name.ext.plain.sasl.server.callback.handler.class: "a.B" is not supported`,
		"listener.name.ext.plain.sasl.login.class=a.B":                     `"a.B" is not supported`,
		"listener.name.ext.plain.sasl.login.callback.handler.class=a.B":    `"a.B" is not supported`,
		"sasl.client.callback.handler.class=a.B":                           `"a.B" is not supported`,
		"connection.failed.authentication.delay.ms=600000":                 "less than connections.max.idle.ms, which is 600000",
		"listener.name.ext.plain.connections.max.reauth.ms=soon":           `listener.name.ext.plain.connections.max.reauth.ms: "soon"`,
	} {
		if _, _, err := Load("", append(slices.Clone(withLogins), setting)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "verysecret") {
			t.Errorf("%s:\n got %v\nwant %s", setting, err, want)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(withLogins), func(s string) bool { return strings.HasPrefix(s, ext) })
	if _, _, err := Load("", missing); err == nil || !strings.Contains(err.Error(), ext+" is missing. Listener EXT needs it") {
		t.Error(err)
	}
	if _, _, err := Load("", append(missing, "listener.name.EXT.PLAIN.sasl.jaas.config=x y;")); err == nil || !strings.Contains(err.Error(), "write it in lower case: "+ext) {
		t.Error(err)
	}
}

func TestLoginsThatMeanNothing(t *testing.T) {
	for setting, want := range map[string]string{
		"sasl.jaas.config=x":                   "sasl.jaas.config has no effect on listener EXT; write listener.name.ext.<mechanism>.sasl.jaas.config",
		"listener.name.int.sasl.jaas.config=x": "listener.name.int.sasl.jaas.config has no effect on listener INT",
		"listener.name.ext.plain.sasl.jaas.config=" + jaas.Plain + " required;": "nobody can authenticate with PLAIN on listener EXT",
	} {
		_, report, err := Load("", append(slices.Clone(withLogins), setting))
		if err != nil || len(report.Warnings) == 0 || !strings.HasPrefix(report.Warnings[0], want) {
			t.Errorf("%s: %q, %v", setting, report.Warnings, err)
		}
	}
}

// AlterConfigs refuses login modules that this broker would refuse at start. Some of Java's call other hosts:
// CVE-2023-25194.
func TestDynamicLogins(t *testing.T) {
	s, _, err := Load("", []string{"password.encoder.secret=s"})
	if err != nil {
		t.Fatal(err)
	}
	const name = "listener.name.new.plain.sasl.jaas.config"
	must(t, s.SetBrokerOverrides(encrypted(t, s, name, jaas.Plain+" required user_a=b;")))
	for value, want := range map[string]string{
		"com.sun.security.auth.module.JndiLoginModule required;": "JndiLoginModule is not supported",
		"a b": "character 3",
	} {
		refused := s.SetBrokerOverrides(encrypted(t, s, name, value))
		if err := refused[name]; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", value, slices.Collect(maps.Values(refused)))
		}
	}
}
