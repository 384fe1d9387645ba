package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

func parseClient(lines ...string) (*Client, error) {
	given := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		given[name] = value
	}
	return ParseClient(given)
}

const alice = "sasl.jaas.config=" + jaas.Plain + ` required username="alice" password="se=cret";`

func TestClientSettings(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	for _, c := range []struct {
		given      []string
		tls        bool
		mechanism  string
		checksHost bool
	}{
		{nil, false, "", false},
		{[]string{"security.protocol=PLAINTEXT", "sasl.mechanism=PLAIN", alice, "compression.type=none", "acks=all"}, false, "", false},
		{[]string{"security.protocol=SSL"}, true, "", true},
		{[]string{"security.protocol=ssl", "ssl.endpoint.identification.algorithm="}, true, "", false},
		{[]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", alice}, false, "PLAIN", false},
		{[]string{"security.protocol=SASL_SSL", "sasl.mechanism=scram-sha-512", alice}, true, "SCRAM-SHA-512", true},
	} {
		got, err := parseClient(c.given...)
		if err != nil {
			t.Errorf("%q: %v", c.given, err)
			continue
		}
		mechanism := ""
		if got.Login != nil {
			mechanism = got.Login.Name
			if password, _ := jaas.Option(got.Login.Logins, "", "password"); password != "se=cret" {
				t.Errorf("%q: the password is %q", c.given, password)
			}
		}
		if (got.TLS != nil) != c.tls || mechanism != c.mechanism || got.TLS != nil && got.TLS.CheckHostname != c.checksHost {
			t.Errorf("%q: TLS %v, login %q", c.given, got.TLS, mechanism)
		}
	}
}

func TestClientSettingsThatAreWrong(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	for want, given := range map[string][]string{
		`security.protocol: "TLS" is not accepted here; it takes PLAINTEXT, SSL`: {"security.protocol=TLS"},
		"Security_Protocol has no effect; write security.protocol":               {"Security_Protocol=SSL"},
		"sasl.username is a property of librdkafka":                              {"security.protocol=SASL_SSL", "sasl.username=alice"},
		"sasl.jaas.config is missing":                                            {"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN"},
		"needs the options username and password":                                {"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.jaas.config=" + jaas.Plain + " required;"},
		`sasl.mechanism: "DIGEST" is not accepted here; it takes one of GSSAPI`:  {"security.protocol=SASL_SSL", "sasl.mechanism=DIGEST", alice},
		"sasl.login.callback.handler.class":                                      {"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", alice, "sasl.login.callback.handler.class=x.Y"},
		"ssl.truststore.type":                                                    {"security.protocol=SSL", "ssl.truststore.type=BKS"},
		"there is no such environment variable": {
			"config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider", "client.id=${env:NO_SUCH_VARIABLE}",
		},
	} {
		if _, err := parseClient(given...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "se=cret") {
			t.Errorf("%q: %v, want …%s…", given, err, want)
		}
	}
}

// Kafka's tools also read the login of a client from the section KafkaClient of the login file.
func TestClientLoginFromTheLoginFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte("KafkaClient { "+jaas.Scram+` required username="bob" password="b"; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+file)
	c, err := parseClient("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256")
	if err != nil {
		t.Fatal(err)
	}
	if user, _ := jaas.Option(c.Login.Logins, "", "username"); user != "bob" {
		t.Errorf("the user is %q, want bob", user)
	}
}

func TestClientFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("\xef\xbb\xbfbootstrap.servers = a:1, b:2\r\nclient.id=café\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := LoadClient(file)
	if err != nil || len(c.Servers) != 2 || c.Servers[1] != "b:2" || c.Property("client.id") != "café" {
		t.Errorf("got %+v, %v", c, err)
	}
	if _, err := LoadClient(file + "x"); err == nil || !strings.Contains(err.Error(), "client.propertiesx") {
		t.Errorf("a file that does not exist: %v", err)
	}
}
