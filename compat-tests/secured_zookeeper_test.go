package compat

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// loginFile writes a file with login modules, by section, and returns the option that names it.
func loginFile(t *testing.T, sections map[string]string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "jaas.conf")
	var text strings.Builder
	for name, module := range sections {
		fmt.Fprintf(&text, "%s {\n  %s;\n};\n", name, module)
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return "-Djava.security.auth.login.config=" + path
}

// securedZooKeeper starts a ZooKeeper where users can log in.
func securedZooKeeper(t *testing.T, server string, javaOpts ...string) *harness.ZooKeeperServer {
	t.Helper()
	admin := sha1.Sum([]byte(zooKeeperAdmin))
	return harness.StartZooKeeper(t, append(javaOpts, loginFile(t, map[string]string{"Server": server}),
		"-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		"-Dzookeeper.DigestAuthenticationProvider.superDigest=super:"+base64.StdEncoding.EncodeToString(admin[:]))...)
}

// TestTakeOverSecuredZnodes runs Kafka and Gracchus in turn on znodes that belong to the user of
// both. They log in with a password. Users, ACLs, quotas, delegation tokens and encrypted passwords of
// each work with the other.
func TestTakeOverSecuredZnodes(t *testing.T) {
	t.Parallel()
	z := securedZooKeeper(t, digestModule+` required user_kafka="zk secret"`)
	s := newSecurityLedger(t)
	takeOver(t, harness.Options{
		ZooKeeper: z.Addr() + "/secured", Properties: append(s.properties(), "zookeeper.set.acl=true"),
		JavaOpts: loginFile(t, map[string]string{"Client": digestModule + ` required username="kafka" password="zk secret"`}),
	}, 3, true, s.turn)
}

// TestSecuredZnodes compares the znodes of both brokers, with their ACLs. Both log in with Kerberos, and
// ZooKeeper is in another realm. A third one is between them.
func TestSecuredZnodes(t *testing.T) {
	t.Parallel()
	const far = "FAR.TEST"
	kdc := harness.StartKDC(t, harness.KDCOptions{Realms: []string{"BETWEEN.TEST", far}})
	module := func(principal string) string { return kerberosLogin(kdc.Keytab(principal), principal) }
	z := securedZooKeeper(t, module("zookeeper/localhost@"+far), kdc.JavaOpts(),
		"-Dzookeeper.kerberos.removeHostFromPrincipal=true", "-Dzookeeper.kerberos.removeRealmFromPrincipal=true")
	compareZnodes(t, harness.Options{
		ZooKeeper: z.Addr() + "/secured", Properties: []string{"zookeeper.set.acl=true"},
		JavaOpts: loginFile(t, map[string]string{"Client": module("kafka/localhost")}) + " " + kdc.JavaOpts(),
	})
}

// TestRefusedByZooKeeper starts brokers that ZooKeeper does not let in, or that could not write the
// znodes of the cluster. Each must say so and end soon.
func TestRefusedByZooKeeper(t *testing.T) {
	t.Parallel()
	z := securedZooKeeper(t, digestModule+` required user_kafka="zk secret" user_other="other secret"`)
	as := func(user, password string) harness.Options {
		return harness.Options{ZooKeeper: z.Addr() + "/owned", Properties: []string{"zookeeper.set.acl=true", "zookeeper.connection.timeout.ms=60000"},
			JavaOpts: loginFile(t, map[string]string{"Client": fmt.Sprintf(`%s required username="%s" password="%s"`, digestModule, user, password)})}
	}
	harness.StartGracchus(t, as("kafka", "zk secret"))
	nobody := as("", "")
	nobody.JavaOpts, nobody.Properties = "", nil
	for name, tt := range map[string]struct {
		o    harness.Options
		says string
	}{
		"wrong password": {as("kafka", "wrong secret"), `zookeeper session: authentication failed`},
		"another user":   {as("other", "other secret"), `/brokers/ids belongs to sasl:kafka`},
		"no login":       {nobody, `/brokers/ids belongs to sasl:kafka`},
	} {
		t.Run(name, func(t *testing.T) {
			b := harness.LaunchGracchus(t, tt.o)
			b.WaitFor(tt.says, 20*time.Second)
			if err := b.Wait("after it was refused", 10*time.Second); err == nil {
				t.Error("the exit code is 0")
			}
			if strings.Contains(b.Output(), " secret") {
				t.Errorf("the output has a password:\n%s", b.Output())
			}
		})
	}
}

// TestLoginRequired starts a broker on a ZooKeeper that serves nobody who is not logged in.
func TestLoginRequired(t *testing.T) {
	t.Parallel()
	z := securedZooKeeper(t, digestModule+` required user_kafka="zk secret"`, "-Dzookeeper.sessionRequireClientSASLAuth=true")
	o := harness.Options{ZooKeeper: z.Addr(), JavaOpts: loginFile(t, map[string]string{"Client": digestModule + ` required username="kafka" password="zk secret"`})}
	b := harness.StartGracchus(t, o)
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("zookeeper.connect="+o.ZooKeeper+"\nlog.dirs="+b.Options.Dirs[0]+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	add := exec.Command(harness.Binary(t), "user", "add", "alice", file) // commands log in, too
	add.Env, add.Stdin = append(os.Environ(), "KAFKA_OPTS="+o.JavaOpts), strings.NewReader("alice secret")
	harness.Run(t, time.Minute, add)
	b.Kill()
	// The next process closes the session of the killed one, which needs a login, too.
	o.Dirs = b.Options.Dirs
	harness.StartGracchus(t, o).StopCleanly(t)
}
