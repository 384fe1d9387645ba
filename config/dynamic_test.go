package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// An open listener keeps its own properties until it opens again. They are described as they are set.
func TestOpenListeners(t *testing.T) {
	const (
		idle = "listener.name.extra.connections.max.idle.ms"
		one  = "PLAINTEXT://127.0.0.1:1"
		both = one + ",EXTRA://127.0.0.1:2"
	)
	s, _, err := Load("", []string{"listeners=" + one, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT"})
	if err != nil {
		t.Fatal(err)
	}
	must(t, s.SetBrokerOverrides(map[string]string{"listeners": both, idle: "5"}))
	if b := s.OpenListeners(); len(b.Listeners) != 2 || b != s.Broker() {
		t.Errorf("listeners %v", b.Listeners)
	}
	for _, step := range []struct {
		listeners, set, inEffect string
	}{
		{both, "5", "5"}, {both, "6", "5"}, {both, "", "5"}, {both, "7", "5"}, {one, "7", "5"}, {both, "7", "7"}, {both, "8", "7"},
	} {
		next := map[string]string{"listeners": step.listeners}
		if step.set != "" {
			next[idle] = step.set
		}
		refused := s.SetBrokerOverrides(next)
		if waits := step.set != "" && step.set != step.inEffect; len(refused) > 1 || (refused[idle] != nil) != waits {
			t.Errorf("%v: refused %v", step, refused)
		}
		if got := s.layers.Load().effective[idle]; got != step.inEffect {
			t.Errorf("%v: %q is in effect", step, got)
		}
		described := ""
		for _, e := range s.DescribeBroker() {
			if e.Name == idle {
				described = e.Value
			}
		}
		if described != step.set {
			t.Errorf("%v: %q is described", step, described)
		}
	}
}

func TestValidateDynamic(t *testing.T) {
	invalid := func(text string) string { return fmt.Sprintf(invalidDynamic, text) }
	s, _, err := Load("", nil)
	if err != nil {
		t.Fatal(err)
	}
	s.OpenListeners()
	s.AddCheck(func(current, next *Broker) error {
		if current.Network.MaxConnections != next.Network.MaxConnections && next.Network.MaxConnections == 13 {
			return errors.New("13 brings bad luck")
		}
		return nil
	})
	valid := map[string]string{"max.connections": "5", "listener.name.plaintext.max.connections": "6", "listener.name.other.max.connections": "0", "no.such.thing": "x"}
	if err := s.ValidateDynamic(nil, valid, true); err != nil {
		t.Error(err)
	}
	if err := s.ValidateDynamic(nil, map[string]string{"listener.name.plaintext.connections.max.idle.ms": "5"}, true); err != nil {
		t.Errorf("a property that waits for a restart: %v", err)
	}
	if s.Broker().Network.MaxConnections == 5 {
		t.Error("a check has changed the settings")
	}
	for _, c := range []struct{ changes, message string }{
		{"broker.id=1&log.dirs=/x&log.cleaner.threads=x", "Cannot update these configs dynamically: Set(broker.id, log.dirs)"},
		// CVE-2025-27817: the broker would read any file and ask any host.
		{"sasl.oauthbearer.jwks.endpoint.url=file:///etc/passwd&sasl.oauthbearer.token.endpoint.url=http://h/", "Cannot update these configs dynamically: Set(sasl.oauthbearer.jwks.endpoint.url, sasl.oauthbearer.token.endpoint.url)"},
		{"metric.reporters=com.example.Reporter", invalid("Validation of dynamic config update of Set(metric.reporters) failed with class class kafka.server.DynamicMetricsReporters")},
		{"leader.replication.throttled.rate=-1", "Invalid value -1 for configuration leader.replication.throttled.rate: Value must be at least 0"},
		{"listener.name.plaintext.connections.max.idle.ms=5&max.connections=9", invalid("Configs cannot be updated dynamically for existing listener ListenerName(PLAINTEXT), restart broker or create a new listener for update")},
		{"log.cleaner.threads=3", invalid("Log cleaner threads cannot be increased to more than double the current value 1")},
		{"log.local.retention.ms=-1", invalid("Invalid value -1 for configuration log.local.retention.ms: Value must not be -1 as log.retention.ms value is set as 604800000.")},
		{"log.local.retention.bytes=6&log.retention.bytes=5", invalid("Invalid value 6 for configuration log.local.retention.bytes: Value must not be more than log.retention.bytes property value: 5")},
		{"log.roll.ms=0", "requirement failed: log.roll.ms must be greater than or equal to 1"},
		{"log.retention.ms=0", "requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1"},
		{"max.connections.per.ip.overrides=x", "Error parsing configuration property 'max.connections.per.ip.overrides': begin 0, end -1, length 1"},
		{"listeners=PLAINTEXT://127.0.0.1:9092,A://127.0.0.1:1", "Error creating broker listeners from 'PLAINTEXT://127.0.0.1:9092,A://127.0.0.1:1': No security protocol defined for listener A"},
		{"listeners=x", "Error creating broker listeners from 'x': Unable to parse x to a broker endpoint"},
		{"listeners=", "requirement failed: There must be at least one broker advertised listener."},
		{"listeners=SSL://127.0.0.1:9092", "requirement failed: inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based on currently configured listeners are SSL"},
		{"listeners=PLAINTEXT://127.0.0.1:1,PLAINTEXT://127.0.0.1:2", "requirement failed: Each listener must have a different name, listeners: PLAINTEXT://127.0.0.1:1,PLAINTEXT://127.0.0.1:2"},
		{"listeners=PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:1", "requirement failed: If you have two listeners on the same port then one needs to be IPv4 and the other IPv6, listeners: PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:1, port: 1"},
		{"advertised.listeners=PLAINTEXT://0.0.0.0:1", "requirement failed: advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address."},
		{"advertised.listeners=PLAINTEXT://a:1,SSL://b:2", "requirement failed: advertised.listeners listener names must be equal to or a subset of the ones defined in listeners. Found PLAINTEXT,SSL. The valid options based on the current configuration are PLAINTEXT"},
		{"listener.security.protocol.map=PLAINTEXT", "Error parsing configuration property 'listener.security.protocol.map': begin 0, end -1, length 9"},
		{"listener.security.protocol.map=PLAINTEXT:FOO", "Invalid security protocol `FOO` defined in listener.security.protocol.map"},
		{"max.connections=13", "Invalid dynamic configuration: 13 brings bad luck"},
		{"listener.name.plaintext.max.connections=0", invalid("Invalid max.connections 0")},
		{"num.replica.fetchers=3", invalid("Dynamic thread count update validation failed for num.replica.fetchers=3, value should not be greater than double the current value 1")},
		{"num.replica.fetchers=0", invalid("Dynamic thread count update validation failed for num.replica.fetchers=0, value should be at least 1")},
		{"listener.name.plaintext.num.network.threads=7", invalid("Dynamic thread count update validation failed for num.network.threads=7, value should not be greater than double the current value 3")},
	} {
		next := map[string]string{}
		for change := range strings.SplitSeq(c.changes, "&") {
			name, value, _ := strings.Cut(change, "=")
			next[name] = value
		}
		if err := s.ValidateDynamic(nil, next, true); err == nil || !strings.HasPrefix(err.Error(), c.message) {
			t.Errorf("%s:\n got %v\nwant %s", c.changes, err, c.message)
		}
		// What was there before, perhaps from a Kafka broker, does not forbid other changes.
		next["log.cleaner.backoff.ms"] = "1"
		for _, name := range []string{"log.roll.ms", "log.retention.ms", "max.connections", "max.connections.per.ip.overrides", "listeners", "advertised.listeners", "listener.security.protocol.map"} {
			delete(next, name) // such errors are about all properties together
		}
		before := map[string]string{}
		for name, value := range next {
			if name != "log.cleaner.backoff.ms" {
				before[name] = value
			}
		}
		if err := s.ValidateDynamic(before, next, true); err != nil {
			t.Errorf("%s was there before: %v", c.changes, err)
		}
	}
}

func TestPasswords(t *testing.T) {
	const name = "listener.name.tls.ssl.key.password"
	load := func(properties ...string) *Settings {
		t.Helper()
		s, _, err := Load("", properties)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	without, first := load(), load("password.encoder.secret=a")
	if _, err := without.EncryptDynamic(name, "hush"); err == nil || err.Error() != "Password encoder secret not configured" {
		t.Errorf("without a secret: %v", err)
	}
	if text, err := without.EncryptDynamic("log.retention.ms", "5"); err != nil || text != "5" {
		t.Errorf("another property: %q, %v", text, err)
	}
	encrypted, err := first.EncryptDynamic(name, "hush")
	if err != nil || strings.Contains(encrypted, "hush") {
		t.Fatalf("%q, %v", encrypted, err)
	}
	both, second := load("password.encoder.secret=b", "password.encoder.old.secret=a"), load("password.encoder.secret=b")
	stored := map[string]string{name: encrypted, "log.retention.ms": "5"}
	for _, c := range []struct {
		s        *Settings
		readable bool
	}{{first, true}, {both, true}, {second, false}, {without, false}} {
		refused := c.s.SetBrokerOverrides(stored)
		if (len(refused) == 0) != c.readable || c.s.layers.Load().broker[name] == "hush" != c.readable || c.s.Broker().Log.RetentionMS != 5 {
			t.Errorf("readable %v: refused %v", c.readable, refused)
		}
	}
	if changed, err := both.Reencrypt(stored); !changed || err != nil || stored["log.retention.ms"] != "5" {
		t.Errorf("%v, %v", changed, err)
	}
	must(t, second.SetBrokerOverrides(stored))
	if changed, err := both.Reencrypt(stored); changed || err != nil {
		t.Errorf("again: %v, %v", changed, err)
	}
	if _, _, err := Load("", []string{"password.encoder.secret=a", "password.encoder.cipher.algorithm=DES"}); err == nil || !strings.Contains(err.Error(), "password.encoder.cipher.algorithm") {
		t.Errorf("an unknown cipher: %v", err)
	}
}

// CVE-2019-12399: no password is described, whatever its name and whoever has set it.
func TestPasswordsAreNotDescribed(t *testing.T) {
	const secret = "verysecret"
	given := []string{"some.password=" + secret, "listener.name.other.plain.sasl.jaas.config=" + secret}
	for _, p := range brokerTable.rows {
		if p.kind == kindPassword {
			given = append(given, p.name+"="+secret+"="+secret, "listener.name.other."+p.name+"="+secret)
		}
	}
	s, _, err := Load("", given)
	if err != nil {
		t.Fatal(err)
	}
	must(t, s.SetClusterDefaults(map[string]string{"another.password": secret}))
	hidden := 0
	for _, e := range append(s.DescribeBroker(), s.DescribeClusterDefaults()...) {
		if e.Sensitive {
			hidden++
		}
		if !e.Null && strings.Contains(e.Value, secret) {
			t.Errorf("%s is shown", e.Name)
		}
		for _, synonym := range e.Synonyms {
			if !synonym.Null && strings.Contains(synonym.Value, secret) {
				t.Errorf("%s shows its synonym %s", e.Name, synonym.Name)
			}
		}
	}
	if hidden < len(given) {
		t.Errorf("%d properties are hidden, and %d were given", hidden, len(given))
	}
}

// A value of 0 in the file counts as 1, so it can be raised without a restart.
func TestNoFetchersInTheFile(t *testing.T) {
	s, _, err := Parse(map[string]string{"zookeeper.connect": "embedded", "num.replica.fetchers": "0"})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.ValidateDynamic(nil, map[string]string{"num.replica.fetchers": "2"}, true); err != nil {
		t.Error(err)
	}
}
