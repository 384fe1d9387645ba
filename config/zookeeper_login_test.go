package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	digestClient = `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="zk secret"; };`
	digestServer = `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="zk secret" user_tool="t"; };`
)

// withLoginFile sets KAFKA_OPTS to a file with this text, and to more options.
func withLoginFile(t *testing.T, text, options string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+file+" "+options)
}

func parseZooKeeper(t *testing.T, properties ...string) (ZooKeeper, error) {
	t.Helper()
	given := map[string]string{"log.dirs": t.TempDir(), "zookeeper.connect": "zk:2181"}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	s, _, err := Parse(given)
	if err != nil {
		return ZooKeeper{}, err
	}
	return s.Broker().ZooKeeper, nil
}

func TestZooKeeperLogin(t *testing.T) {
	withLoginFile(t, digestClient, "")
	z, err := parseZooKeeper(t, "zookeeper.set.acl=true")
	if err != nil || !z.SetACL || z.Login == nil || z.Login.User != "kafka" || string(z.Login.Password) != "zk secret" || !z.Login.Canonicalize {
		t.Errorf("DIGEST-MD5: %+v, %v", z.Login, err)
	}
	withLoginFile(t, `Mine { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="/k" principal="kafka/h@X"; };`,
		"-Dzookeeper.sasl.clientconfig=Mine -Dzookeeper.sasl.client.username=zk -Djava.security.krb5.conf=/c -Dzookeeper.sasl.client.canonicalize.hostname=false")
	if z, err = parseZooKeeper(t); err != nil || z.SetACL || z.Login == nil || z.Login.Kerberos == nil || z.Login.Canonicalize {
		t.Fatalf("Kerberos: %+v, %v", z.Login, err)
	}
	if k := z.Login.Kerberos; k.Principal != "kafka/h@X" || k.KeyTab != "/k" || k.Service != "zk" || k.ConfFile != "/c" {
		t.Errorf("Kerberos: %+v", k)
	}
	withLoginFile(t, "", "")
	if z, err = parseZooKeeper(t, "zookeeper.set.acl=true", "zookeeper.ssl.client.enable=true", "zookeeper.ssl.keystore.location=/k.p12", "zookeeper.ssl.keystore.password=x"); err != nil || !z.SetACL {
		t.Errorf("with a client certificate: %v", err)
	}
	for name, tt := range map[string]struct{ file, options, property, says string }{
		"no login":       {`Other { a.B required; };`, "", "zookeeper.set.acl=true", "put a section Client"},
		"missing":        {digestClient, "-Dzookeeper.sasl.clientconfig=Mine", "", "section Mine"},
		"switched off":   {digestClient, "-Dzookeeper.sasl.client=false", "", "switches authentication off"},
		"unknown module": {`Client { com.sun.security.auth.module.LdapLoginModule required; };`, "", "", "LdapLoginModule is not supported"},
		"no password":    {`Client { org.apache.zookeeper.server.auth.DigestLoginModule required username=a; };`, "", "", "username and password"},
		"ticket cache":   {`Client { com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true; };`, "", "", "useKeyTab=true"},
	} {
		withLoginFile(t, tt.file, tt.options)
		if _, err := parseZooKeeper(t, tt.property); err == nil || !strings.Contains(err.Error(), tt.says) || strings.Contains(err.Error(), "zk secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestEmbeddedZooKeeperUsers checks who may use the embedded ZooKeeper. Without a port, only this
// broker gets in, and no setting matters.
func TestEmbeddedZooKeeperUsers(t *testing.T) {
	const open = "gracchus.zookeeper.listen=127.0.0.1:0"
	embeddedOne := func(properties ...string) (ZooKeeper, error) {
		return parseZooKeeper(t, append(properties, "zookeeper.connect=embedded")...)
	}
	withLoginFile(t, digestClient+digestServer, "-Dzookeeper.sessionRequireClientSASLAuth=true")
	if z, err := embeddedOne("zookeeper.set.acl=true"); err != nil || z.SetACL || z.Login != nil || z.Users != nil || z.LoginRequired {
		t.Errorf("without a port: %+v, %v", z, err)
	}
	z, err := embeddedOne(open, "zookeeper.set.acl=true")
	if err != nil || !z.SetACL || z.Login == nil || len(z.Users) != 2 || string(z.Users["tool"]) != "t" || !z.LoginRequired {
		t.Errorf("with a port: %+v, %v", z, err)
	}
	withLoginFile(t, digestClient, "")
	if z, err = embeddedOne(open); err != nil || z.Login != nil || z.Users != nil {
		t.Errorf("without users: %+v, %v", z, err)
	}
	if _, err = embeddedOne(open, "zookeeper.set.acl=true"); err == nil || !strings.Contains(err.Error(), "the sections Server and Client") {
		t.Errorf("ACLs without users: %v", err)
	}
	withLoginFile(t, digestClient, "-Dzookeeper.sessionRequireClientSASLAuth=true")
	if _, err = embeddedOne(open); err == nil || !strings.Contains(err.Error(), "needs users") {
		t.Errorf("required logins without users: %v", err)
	}
}

func TestOpenZooKeeperWithUsers(t *testing.T) {
	const authorizer = "authorizer.class.name=" + aclAuthorizer
	for _, c := range []struct {
		properties []string
		warns      bool
	}{
		{[]string{authorizer, "gracchus.zookeeper.listen=0.0.0.0:2181"}, true},
		{[]string{authorizer, "gracchus.zookeeper.listen=:2181"}, true},
		{[]string{authorizer, "gracchus.zookeeper.listen=localhost:2181"}, false},
		{[]string{authorizer, "gracchus.zookeeper.listen=[::1]:2181"}, false},
		{[]string{authorizer}, false},
		{[]string{"gracchus.zookeeper.listen=0.0.0.0:2181"}, false},
	} {
		_, report, err := Load("", c.properties)
		if err != nil {
			t.Fatal(err)
		}
		if warns := strings.Contains(strings.Join(report.Warnings, "\n"), "can change users and ACLs"); warns != c.warns {
			t.Errorf("%v: warnings %q", c.properties, report.Warnings)
		}
	}
}

// Bitnami's image writes this section. ZooKeeper's client takes the name and the password from any module.
func TestClientSectionWithPlainLoginModule(t *testing.T) {
	for _, module := range []string{"plain.PlainLoginModule", "scram.ScramLoginModule"} {
		withLoginFile(t, `Client { org.apache.kafka.common.security.`+module+` required username="kafka" password="zk secret"; };`, "")
		if z, err := parseZooKeeper(t); err != nil || z.Login == nil || z.Login.User != "kafka" || z.Login.Password != "zk secret" {
			t.Errorf("%s: got %+v, error %v", module, z.Login, err)
		}
	}
}

func TestServerSectionWithPlainLoginModule(t *testing.T) {
	withLoginFile(t, digestClient+`Server { org.apache.kafka.common.security.plain.PlainLoginModule required user_kafka="zk secret"; };`, "")
	if z, err := parseZooKeeper(t, "zookeeper.connect=embedded", "gracchus.zookeeper.listen=127.0.0.1:0"); err != nil || z.Users["kafka"] != "zk secret" {
		t.Errorf("users %v, error %v; want kafka", z.Users, err)
	}
}

func TestLoginFileInOtherVariables(t *testing.T) {
	for _, variable := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JMX_OPTS", "EXTRA_ARGS"} {
		t.Run(variable, func(t *testing.T) {
			withLoginFile(t, digestClient, "")
			t.Setenv(variable, os.Getenv("KAFKA_OPTS"))
			t.Setenv("KAFKA_OPTS", "")
			if z, err := parseZooKeeper(t); err != nil || z.Login == nil {
				t.Errorf("got %+v, error %v; want the user of the file", z.Login, err)
			}
			t.Setenv(variable, "-Djava.security.auth.login.config=/no/such/file")
			if _, err := parseZooKeeper(t); err == nil || !strings.HasPrefix(err.Error(), variable+": ") {
				t.Errorf("a missing file: error %v, want one that names the variable", err)
			}
		})
	}
}
