package config

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func parseLines(lines ...string) (*Settings, Report, error) {
	given := map[string]string{"zookeeper.connect": "zk:2181"}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		given[name] = value
	}
	return Parse(given)
}

// testdata/empty.txt has every property that may be empty in Kafka 3.9.2.
func TestEmptyValuesThatKafkaAccepts(t *testing.T) {
	names, err := os.ReadFile("testdata/empty.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range strings.Fields(string(names)) {
		if name == "zookeeper.connect" {
			continue // Kafka fails later, when it connects
		}
		if _, _, err := parseLines(name + "="); err != nil {
			t.Errorf("%s=: %v", name, err)
		}
	}
}

func TestEmptyIsNotUnset(t *testing.T) {
	withTLS := func(more ...string) []string {
		return append([]string{"listeners=SSL://:9093", "security.inter.broker.protocol=SSL", "ssl.keystore.location=/k.p12", "ssl.keystore.password=p"}, more...)
	}
	withKerberos := func(more ...string) []string {
		return append([]string{"listeners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9093", "sasl.kerberos.service.name=kafka",
			`listener.name.sasl_plaintext.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true principal="broker/h@R";`}, more...)
	}
	for name, c := range map[string]struct {
		lines []string
		ok    func(*Settings, Report) bool
	}{
		"rack":                    {[]string{"broker.rack="}, func(s *Settings, _ Report) bool { return s.Broker().EmptyRack }},
		"no rack":                 {nil, func(s *Settings, _ Report) bool { return !s.Broker().EmptyRack }},
		"password of a key store": {withTLS("ssl.keystore.password="), func(s *Settings, _ Report) bool { return s.Broker().TLS["SSL"].KeyStore.Exists() }},
		"password for one listener": {withTLS("listener.name.ssl.ssl.keystore.password="), func(s *Settings, _ Report) bool {
			return s.Broker().TLS["SSL"].KeyStore.Password == ""
		}},
		"type of an unused store": {withTLS("ssl.truststore.type="), func(s *Settings, _ Report) bool { return !s.Broker().TLS["SSL"].TrustStore.Exists() }},
		"no rules for certificates": {withTLS("ssl.client.auth=required", "ssl.principal.mapping.rules="), func(s *Settings, r Report) bool {
			return s.Broker().TLS["SSL"].MappingRules == "," && len(r.Warnings) == 1
		}},
		"no rules for Kerberos": {withKerberos("sasl.kerberos.principal.to.local.rules="), func(s *Settings, r Report) bool {
			rules := s.Broker().SASL["SASL_PLAINTEXT"].Mechanisms[0].Kerberos.Rules
			return rules != nil && len(rules) == 0 && len(r.Warnings) == 1
		}},
		"name of the Kerberos service": {withKerberos("sasl.kerberos.service.name="), func(s *Settings, _ Report) bool {
			return s.Broker().SASL["SASL_PLAINTEXT"].Mechanisms[0].Kerberos.Service == "broker"
		}},
		"no delegation tokens": {[]string{"delegation.token.secret.key=", "delegation.token.master.key=old"}, func(s *Settings, _ Report) bool {
			return s.Broker().DelegationTokens.Secret == ""
		}},
		"secret for passwords": {[]string{"password.encoder.secret="}, func(s *Settings, _ Report) bool {
			encrypted, err := s.EncryptDynamic("ssl.key.password", "p")
			password, _ := s.password(encrypted)
			return err == nil && password == "p"
		}},
		"no cleanup policy": {[]string{"log.cleanup.policy="}, func(s *Settings, _ Report) bool { return !s.Broker().Log.Delete && !s.Broker().Log.Compact }},
		"unknown property":  {[]string{"mine="}, func(_ *Settings, r Report) bool { return slices.Equal(r.Unknown, []string{"mine"}) }},
	} {
		if s, report, err := parseLines(c.lines...); err != nil || !c.ok(s, report) {
			t.Errorf("%s: wrong result with report %+v, error %v", name, report, err)
		}
	}
	if _, _, err := parseLines(withTLS()[:3]...); err == nil || !strings.Contains(err.Error(), "only together with ssl.keystore.password") {
		t.Errorf("a key store without any password: error %v, want a refusal", err)
	}
	// Without a trust store, every certificate of a public CA would be accepted. Kafka does not start.
	for _, property := range []string{"ssl.truststore.location", "ssl.truststore.certificates"} {
		if _, _, err := parseLines(withTLS("ssl.client.auth=required", property+"=")...); err == nil || !strings.HasPrefix(err.Error(), property) {
			t.Errorf("%s=: error %v, want a refusal", property, err)
		}
	}
}

// Without ssl.truststore.location, Kafka trusts the CAs of its JVM.
func TestTrustStoreOfTheJVM(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Djavax.net.ssl.trustStore=/own.jks -Djavax.net.ssl.trustStorePassword=p")
	s, _, err := parseLines("listeners=SSL://:9093", "security.inter.broker.protocol=SSL", "ssl.client.auth=required")
	if err != nil {
		t.Fatal(err)
	}
	if store := s.Broker().TLS["SSL"].TrustStore; store.Location != "/own.jks" || store.Password != "p" {
		t.Errorf("trust store %+v, want /own.jks", store)
	}
}
