package config

import (
	"slices"
	"strings"
	"testing"
)

// Settings that nothing uses do not stop the start. The report lists them.
func TestSecurityThatNothingUses(t *testing.T) {
	for _, given := range []string{
		// The files of distributions and containers have these settings even if no listener uses
		// them.
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "ssl.client.auth=required", "ssl.protocol=TLS", "ssl.endpoint.identification.algorithm=HTTPS",
		"sasl.kerberos.service.name=kafka", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"ssl.keystore.location=/k", "ssl.keystore.password=p", "sasl.jaas.config=x", "delegation.token.secret.key=s", "delegation.token.master.key=s",
		"security.providers=x", "connections.max.reauth.ms=1", "connection.failed.authentication.delay.ms=1",
		"zookeeper.ssl.keystore.location=/k", "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
		"listener.name.plaintext.ssl.keystore.location=/k", "listener.name.plaintext.plain.sasl.jaas.config=x", "listener.name.elsewhere.principal.builder.class=x",
	} {
		_, report, err := Load("", []string{given})
		if name, _, _ := strings.Cut(given, "="); err != nil || !slices.Equal(report.Ignored, []string{name}) || report.Unknown != nil || report.Warnings != nil {
			t.Errorf("%s: report %+v, error %v; want it as the only ignored property", given, report, err)
		}
	}
	_, report, err := Load("", []string{"ssl.some.new.thing=1", "sasl.some.new.thing=1", "zookeeper.ssl.some.new.thing=1"})
	if err != nil || len(report.Unknown) != 3 {
		t.Errorf("properties of a later Kafka: report %+v, error %v; want three unknown properties", report, err)
	}
}

// The same settings are refused if a listener, or the connection to ZooKeeper, needs them.
func TestSecurityThatSomethingUses(t *testing.T) {
	b := &Broker{Listeners: []Listener{
		{Name: "PLAINTEXT", SecurityProtocol: "PLAINTEXT"}, {Name: "TLS", SecurityProtocol: "SSL"}, {Name: "LOGIN", SecurityProtocol: "SASL_PLAINTEXT"},
	}}
	v, _ := brokerTable.parseAll(nil)
	zooKeeper, _ := brokerTable.parseAll(map[string]string{"zookeeper.ssl.client.enable": "true"})
	for _, c := range []struct {
		name    string
		v       values
		refused bool
	}{
		{"ssl.some.new.thing", v, true},
		{"sasl.some.new.thing", v, true},
		{"password.encoder.secret", v, false},
		{"delegation.token.secret.key", v, false},
		{"listener.name.tls.ssl.some.new.thing", v, true},
		{"listener.name.login.ssl.some.new.thing", v, false},
		{"listener.name.login.oauthbearer.sasl.some.new.thing", v, true},
		{"listener.name.tls.oauthbearer.sasl.some.new.thing", v, false},
		{"listener.name.plaintext.ssl.some.new.thing", v, false},
		{"listener.name.plaintext.principal.builder.class", v, true},
		{"zookeeper.ssl.crl.enable", v, false},
		{"zookeeper.ssl.crl.enable", zooKeeper, true},
		{"zookeeper.ssl.some.new.thing", zooKeeper, true},
		{"ssl.keystore.filename", v, false},
		{"ssl.truststore.credentials", v, false},
		{"num.io.threads", v, false},
		{"no.such.thing", v, false},
	} {
		value := "verysecret"
		err := b.checkOneSupported(c.name, value, c.v)
		if (err != nil) != c.refused || err != nil && !strings.HasPrefix(err.Error(), c.name+": ") {
			t.Errorf("%s: error %v; want one that begins with the name: %v", c.name, err, c.refused)
		}
		if p := definitionOf(baseProperty(c.name)); err != nil && p.kind == kindPassword && strings.Contains(err.Error(), value) {
			t.Errorf("%s: the error shows the secret: %v", c.name, err)
		}
	}
}

func TestDynamicSecurityThatNothingUses(t *testing.T) {
	s, _, err := Load("", nil)
	if err != nil {
		t.Fatal(err)
	}
	must(t, s.SetBrokerOverrides(map[string]string{"listener.name.plaintext.ssl.keystore.location": "/k"}))
	if refused := s.SetBrokerOverrides(map[string]string{"principal.builder.class": "com.example.Builder"}); len(refused) != 1 {
		t.Errorf("refused %v, want only principal.builder.class", refused)
	}
}

// Properties for a listener work only with its name in lower case, as with Kafka.
func TestListenerInOtherLetters(t *testing.T) {
	_, report, err := Load("", []string{"listeners=Inside://localhost:9092", "listener.security.protocol.map=INSIDE:PLAINTEXT", "inter.broker.listener.name=INSIDE",
		"listener.name.Inside.max.connections=1", "listener.name.Elsewhere.max.connections=1"})
	want := []string{"listener.name.Inside.max.connections has no effect; write listener.name.inside.max.connections"}
	if err != nil || !slices.Equal(report.Warnings, want) {
		t.Errorf("warnings %q, error %v; want %q", report.Warnings, err, want)
	}
}
