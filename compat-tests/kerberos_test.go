package compat

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"

// kerberosLogin returns a login module for a principal, whose keys are in a keytab.
func kerberosLogin(keytab, principal string) string {
	if !strings.Contains(principal, "@") {
		principal += "@" + harness.KerberosRealm
	}
	return fmt.Sprintf(`%s required useKeyTab=true storeKey=true keyTab="%s" principal="%s"`, kerberosModule, keytab, principal)
}

// TestKerberosClients lets clients log in with Kerberos. Java's and sarama's do not ask for a response to
// their ticket, and librdkafka does. It uses the libraries of MIT and Cyrus. Two listeners have keys
// that are not AES keys, and one is added while the broker runs.
func TestKerberosClients(t *testing.T) {
	t.Parallel()
	kdc := harness.StartKDC(t, harness.KDCOptions{Weak: true})
	listeners := map[string]loginListener{}
	properties := []string{"sasl.enabled.mechanisms=GSSAPI", "password.encoder.secret=secret", "sasl.kerberos.principal.to.local.rules=RULE:[1:$1](refused)s/.*/a@b/,DEFAULT"}
	all, protocols := "listeners=PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT"
	for service, encryptions := range map[string][]string{"kafka": nil, "rc4": {"arcfour-hmac"}, "des3": {"des3-cbc-sha1"}} {
		l := loginListener{addr: fmt.Sprintf("localhost:%d", harness.FreePort(t)), protocol: "SASL_PLAINTEXT"}
		listeners[service] = l
		all += "," + strings.ToUpper(service) + "://" + l.addr
		protocols += "," + strings.ToUpper(service) + ":" + l.protocol
		principal := service + "/localhost"
		properties = append(properties, "listener.name."+service+".sasl.kerberos.service.name="+service,
			"listener.name."+service+".gssapi.sasl.jaas.config="+kerberosLogin(kdc.Keytab(principal, encryptions...), principal)+";")
	}
	b := harness.StartGracchus(t, harness.Options{JavaOpts: kdc.JavaOpts(), Properties: append(properties, all, protocols)})
	listeners["added"] = addListener(t, b, "SASL_PLAINTEXT", "sasl.kerberos.service.name=added",
		"gssapi.sasl.jaas.config="+kerberosLogin(kdc.Keytab("added/localhost"), "added/localhost")+";")
	cmd := toolsCommand(t)
	cmd.Env = append(cmd.Env, "KAFKA_OPTS="+kdc.JavaOpts())
	java, kcat := &tools{t, startAnswering(t, cmd)}, harness.Fetch(t, "kcat")
	for _, user := range []struct {
		name  string
		works bool
	}{{"alice", true}, {"refused", false}} {
		keytab := kdc.Keytab(user.name)
		for service, l := range listeners {
			if service != "kafka" && !user.works {
				continue
			}
			clients := map[string]func() string{
				"Java": func() string {
					c := credentials{mechanism: "GSSAPI", java: kerberosLogin(keytab, user.name) + ";"}
					return java.logIn(t, "login", append(javaSettings(l, c), "sasl.kerberos.service.name="+service)...)
				},
				"librdkafka": func() string {
					cmd := exec.Command(kcat, "-L", "-m", "5", "-b", l.addr, "-X", "security.protocol="+l.protocol, "-X", "sasl.mechanism=GSSAPI",
						"-X", "sasl.kerberos.service.name="+service, "-X", "sasl.kerberos.keytab="+keytab, "-X", "sasl.kerberos.principal="+user.name)
					cmd.Env = append(os.Environ(), kdc.Env()...)
					said, err := cmd.CombinedOutput()
					if err == nil {
						return "ok"
					}
					return string(said)
				},
			}
			if service == "kafka" { // sarama knows only the messages of AES keys
				clients["sarama"] = func() string {
					return logInSarama(t, l, login{saramaKerberos(kdc, keytab, user.name, func(*sarama.Config) {}), user.works})
				}
				clients["sarama without handshake"] = func() string {
					return logInSarama(t, l, login{saramaKerberos(kdc, keytab, user.name, func(c *sarama.Config) {
						// like clients before Kafka 0.10
						c.Net.SASL.Version, c.Net.SASL.Handshake, c.ApiVersionsRequest = sarama.SASLHandshakeV0, false, false
					}), user.works})
				}
			}
			for client, logIn := range clients {
				if said := logIn(); (said == "ok") != user.works {
					t.Errorf("%s as %s at %s: %s", client, user.name, service, said)
				}
			}
		}
	}
	b.WaitFor(`a short name has no / and no @`, time.Second)
}

func saramaKerberos(kdc *harness.KDC, keytab, user string, more func(*sarama.Config)) credentials {
	return credentials{mechanism: "GSSAPI", sarama: func(c *sarama.Config) {
		c.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
			AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: keytab, KerberosConfigPath: kdc.Conf,
			ServiceName: "kafka", Username: user, Realm: harness.KerberosRealm, DisablePAFXFAST: true,
		}
		more(c)
	}}
}
