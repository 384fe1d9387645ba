package config

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func loadTLS(t *testing.T, given ...string) (*Broker, Report) {
	t.Helper()
	s, report, err := Load("", append([]string{
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,OUT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,OUT:SSL",
		"ssl.keystore.location=/k", "ssl.keystore.password=secret1",
	}, given...))
	if err != nil {
		t.Fatal(err)
	}
	return s.Broker(), report
}

// Each listener has its own values. What it lacks comes from the properties for all listeners.
func TestTLSOfEachListener(t *testing.T) {
	b, report := loadTLS(t, "ssl.client.auth=required", "ssl.key.password=secret2", "ssl.truststore.location=/t", "ssl.truststore.type=pkcs12", "ssl.allow.dn.changes=true",
		"listener.name.out.ssl.keystore.type=PEM", "listener.name.out.ssl.keystore.location=", "listener.name.out.ssl.keystore.password=",
		"listener.name.out.ssl.keystore.key=secret3", "listener.name.out.ssl.keystore.certificate.chain=c", "listener.name.out.ssl.truststore.location=", "listener.name.out.ssl.client.auth=requested",
		"listener.name.out.ssl.endpoint.identification.algorithm=", "listener.name.out.ssl.principal.mapping.rules=RULE:a/b/")
	ssl := TLS{
		KeyStore:   Store{Properties: "ssl.keystore", Type: "JKS", Location: "/k", Password: "secret1", KeyPassword: "secret2"},
		TrustStore: Store{Properties: "ssl.truststore", Type: "JKS", Location: "/t"},
		ClientAuth: "required", MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, CheckHostname: true, MappingRules: "DEFAULT", AllowDNChanges: true,
	}
	out := TLS{
		KeyStore:   Store{Properties: "ssl.keystore", Type: "PEM", KeyPassword: "secret2", Key: "secret3", Certificates: "c"},
		TrustStore: Store{Properties: "ssl.truststore", Type: "JKS"},
		ClientAuth: "requested", MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, MappingRules: "RULE:a/b/", AllowDNChanges: true,
	}
	if want := map[string]TLS{"SSL": ssl, "OUT": out}; !reflect.DeepEqual(b.TLS, want) {
		t.Errorf("got  %+v\nwant %+v", b.TLS, want)
	}
	if !reflect.DeepEqual(report.Ignored, []string(nil)) || len(report.Warnings) != 0 {
		t.Errorf("report %+v", report)
	}
	text, err := json.Marshal(b.TLS)
	for _, said := range []string{fmt.Sprintf("%v %+v %#v", b.TLS, b, b.TLS), string(text)} {
		if err != nil || strings.Contains(said, "secret") {
			t.Errorf("the settings tell a secret: %s, %v", said, err)
		}
	}
}

// As in Kafka, the property for all listeners does not make those with SASL ask for certificates.
func TestClientAuthOfSASLListeners(t *testing.T) {
	given := map[string]string{"ssl.client.auth": "required", "listener.name.b.ssl.client.auth": "requested"}
	v, _ := brokerTable.parseAll(given)
	b := &Broker{Listeners: []Listener{{Name: "A", SecurityProtocol: "SASL_SSL"}, {Name: "B", SecurityProtocol: "SASL_SSL"}, {Name: "C", SecurityProtocol: "SSL"}, {Name: "D", SecurityProtocol: "SASL_PLAINTEXT"}}}
	if err := buildTLS(b, v, given); err != nil {
		t.Fatal(err)
	}
	if len(b.TLS) != 3 || b.TLS["A"].ClientAuth != "none" || b.TLS["B"].ClientAuth != "requested" || b.TLS["C"].ClientAuth != "required" {
		t.Errorf("got %+v", b.TLS)
	}
}

func TestTLSVersionsAndCipherSuites(t *testing.T) {
	const ecdhe = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
	for _, c := range []struct {
		protocols, suites string
		least, most       uint16
		chosen            int
		warnings          int
	}{
		{"", "", tls.VersionTLS12, tls.VersionTLS13, 0, 0},
		{"TLSv1.3", "", tls.VersionTLS13, tls.VersionTLS13, 0, 0},
		{"TLSv1.2", "", tls.VersionTLS12, tls.VersionTLS12, 0, 0},
		{"TLSv1.3,TLSv1.1,TLSv1.2", "", tls.VersionTLS12, tls.VersionTLS13, 0, 1},
		{"", ecdhe, tls.VersionTLS12, tls.VersionTLS12, 1, 0},
		{"", "SSL_RSA_WITH_3DES_EDE_CBC_SHA, TLS_DHE_RSA_WITH_AES_128_GCM_SHA256", tls.VersionTLS12, tls.VersionTLS12, 1, 1},
		{"", "TLS_AES_256_GCM_SHA384", tls.VersionTLS13, tls.VersionTLS13, 0, 0},
		{"", ecdhe + ",TLS_AES_256_GCM_SHA384", tls.VersionTLS12, tls.VersionTLS13, 1, 0},
	} {
		b, report := loadTLS(t, "ssl.enabled.protocols="+c.protocols, "ssl.cipher.suites="+c.suites)
		if got := b.TLS["SSL"]; got.MinVersion != c.least || got.MaxVersion != c.most || len(got.CipherSuites) != c.chosen || len(report.Warnings) != c.warnings {
			t.Errorf("%q, %q: %+v, warnings %q", c.protocols, c.suites, got, report.Warnings)
		}
	}
}

func TestTLSErrors(t *testing.T) {
	for _, c := range []struct{ given, contains string }{
		{"ssl.keystore.location=", "ssl.keystore.password: "},
		{"ssl.keystore.type=PEM", "ssl.key.password"},
		{"ssl.keystore.type=BCFKS", "only JKS, PKCS12 and PEM"},
		{"ssl.keystore.key=secret", "ssl.keystore.certificate.chain"},
		{"ssl.keystore.certificate.chain=secret", "ssl.keystore.key"},
		{"ssl.keystore.certificate.chain=secret&ssl.keystore.key=secret", "ssl.keystore.type=PEM"},
		{"ssl.keystore.certificate.chain=secret&ssl.keystore.key=secret&ssl.keystore.type=PEM&ssl.keystore.password=", "nothing when ssl.keystore.location is set"},
		{"ssl.truststore.certificates=secret", "ssl.truststore.type=PEM"},
		{"ssl.truststore.password=secret", "ssl.truststore.location"},
		{"listener.name.ssl.ssl.truststore.password=secret", "listener.name.ssl.ssl.truststore.password: "},
		{"ssl.client.auth=perhaps", "required, requested, none"},
		{"ssl.enabled.protocols=TLSv1.1", "TLSv1.2 or TLSv1.3"},
		{"ssl.enabled.protocols=TLS1.3", "TLSv1.2 and TLSv1.3"},
		{"ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256", "at least one cipher suite"},
		{"ssl.cipher.suites=TLS_AES_128_GCM_SHA256&ssl.enabled.protocols=TLSv1.2", "at least one cipher suite"},
		{"ssl.engine.factory.class=com.example.Factory", "not supported yet"},
		{"ssl.endpoint.identification.algorithm=LDAPS", "https, or nothing"},
		{"ssl.some.new.thing=1", "not supported yet"},
	} {
		_, _, err := Load("", append([]string{"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.location=/k", "ssl.keystore.password=secret"}, strings.Split(c.given, "&")...))
		if err == nil || !strings.Contains(err.Error(), c.contains) || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s\n got %v\nwant …%s…", c.given, err, c.contains)
		}
	}
}

func TestListenerWithoutCertificate(t *testing.T) {
	_, report, err := Load("", []string{"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0"})
	if err != nil || len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], "listener SSL has no certificate") {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestTLSToZooKeeper(t *testing.T) {
	for _, c := range []struct {
		given string
		want  *TLS
	}{
		{"zookeeper.ssl.client.enable=false&zookeeper.ssl.keystore.location=/k", nil},
		{"zookeeper.ssl.client.enable=true", &TLS{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12, CheckHostname: true}},
		{"zookeeper.ssl.client.enable=true&zookeeper.ssl.protocol=TLSv1.3&zookeeper.ssl.endpoint.identification.algorithm=&zookeeper.ssl.keystore.location=/k&zookeeper.ssl.keystore.password=p",
			&TLS{MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, KeyStore: Store{Location: "/k", Password: "p"}}},
		{"zookeeper.ssl.client.enable=true&zookeeper.ssl.enabled.protocols=TLSv1.3,TLSv1.2", &TLS{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, CheckHostname: true}},
	} {
		s, _, err := Load("", append(strings.Split(c.given, "&"), "zookeeper.connect=zk:2182"))
		if err != nil {
			t.Fatal(err)
		}
		if c.want != nil {
			c.want.KeyStore.Properties, c.want.TrustStore.Properties = "zookeeper.ssl.keystore", "zookeeper.ssl.truststore"
		}
		if got := s.Broker().ZooKeeper.TLS; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s\n got %+v\nwant %+v", c.given, got, c.want)
		}
	}
	for _, given := range []string{"zookeeper.ssl.crl.enable=true", "zookeeper.ssl.ocsp.enable=true", "zookeeper.ssl.keystore.type=BCFKS", "zookeeper.ssl.protocol=TLS"} {
		if _, _, err := Load("", []string{"zookeeper.connect=zk:2182", "zookeeper.ssl.client.enable=true", given}); err == nil || !strings.HasPrefix(err.Error(), strings.Split(given, "=")[0]+": ") {
			t.Errorf("%s: %v", given, err)
		}
	}
}

// Many clusters have these settings in the environment instead of server.properties.
func TestTLSToZooKeeperByJavaProperties(t *testing.T) {
	t.Setenv("KAFKA_OPTS", " -Xmx1g  -Dzookeeper.client.secure=true -Dzookeeper.ssl.keyStore.location=/java -Dzookeeper.ssl.trustStore.location=/t -Dzookeeper.ssl.hostnameVerification=false")
	s, report, err := Load("", []string{"zookeeper.connect=zk:2182", "zookeeper.ssl.keystore.location=/k"})
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Broker().ZooKeeper.TLS; got == nil || got.KeyStore.Location != "/k" || got.TrustStore.Location != "/t" || got.CheckHostname || len(report.Ignored) != 0 {
		t.Errorf("got %+v, report %+v", got, report)
	}
	for options, want := range map[string]string{
		"-Dzookeeper.client.secure=true -Dzookeeper.ssl.crl=true": "zookeeper.ssl.crl.enable: ",
		"-Dzookeeper.client.secure=perhaps":                       "KAFKA_OPTS: -Dzookeeper.client.secure: ",
	} {
		t.Setenv("KAFKA_OPTS", options)
		if _, _, err := Load("", []string{"zookeeper.connect=zk:2182"}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v", options, err)
		}
		if _, _, err := Load("", nil); err != nil {
			t.Errorf("%s, with the embedded ZooKeeper: %v", options, err)
		}
	}
}
