package compat

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// securityLedger has what brokers that run in turn have stored about security. Each turn adds a user with
// an ACL, a quota and a delegation token, and checks those of earlier turns. All users log in by TLS, with
// a certificate whose password the first broker has encrypted.
type securityLedger struct {
	listener     loginListener
	first, later keyStore // the one in the settings, and the one that the first broker has got while it ran
	users        []securedUser
}

// securedUser is a user who may only write to one topic.
type securedUser struct {
	credentials
	name, topic string
	token       *kmsg.CreateDelegationTokenResponse
}

// keyStore is a PKCS12 file with a certificate.
type keyStore struct{ file, serial string }

const storePassword = "store secret"

func newSecurityLedger(t *testing.T) *securityLedger {
	t.Helper()
	authority := harness.NewCA(t, "authority")
	return &securityLedger{
		listener: loginListener{addr: fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)), protocol: "SASL_SSL", authority: authority},
		first:    newKeyStore(t, authority), later: newKeyStore(t, authority),
	}
}

func newKeyStore(t *testing.T, authority *harness.CA) keyStore {
	t.Helper()
	s, pem := keyStore{file: filepath.Join(t.TempDir(), "broker.p12")}, authority.Issue("broker", time.Hour)
	pair, err := tls.LoadX509KeyPair(pem, pem)
	if err != nil {
		t.Fatal(err)
	}
	s.serial = pair.Leaf.SerialNumber.String()
	harness.Run(t, time.Minute, exec.Command(harness.Fetch(t, "openssl"), "pkcs12", "-export", "-in", pem, "-out", s.file, "-passout", "pass:"+storePassword))
	return s
}

func (s *securityLedger) properties() []string {
	const prefix = "listener.name.login."
	return []string{
		"listeners=PLAINTEXT://127.0.0.1:0,LOGIN://" + s.listener.addr, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL",
		"sasl.enabled.mechanisms=" + scram512, prefix + "scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		prefix + "ssl.keystore.type=PKCS12", prefix + "ssl.keystore.location=" + s.first.file, prefix + "ssl.keystore.password=" + storePassword, prefix + "ssl.key.password=" + storePassword,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"delegation.token.secret.key=token secret", "password.encoder.secret=encoder secret",
	}
}

// turn checks everything that earlier turns have stored, and adds to it.
func (s *securityLedger) turn(t *testing.T, b *harness.Broker) {
	admin := kadm.NewClient(franz(t, b))
	ctx := within(t, 2*time.Minute)
	if len(s.users) == 0 {
		s.changeStore(t, admin)
	}
	poller.Until(t, "the broker has the certificate whose password was stored encrypted", func() bool {
		return s.servedSerial(t) == s.later.serial
	})
	for _, u := range s.users {
		s.check(t, admin, u)
	}

	name := fmt.Sprint("user-", len(s.users)+1)
	u := securedUser{credentials: scramCredentials(scram512, name, "secret of "+name), name: name, topic: "of-" + name}
	setPassword(t, b.Addr, scram512, name, "secret of "+name)
	createTopic(t, b, u.topic, 1, nil)
	acls := kadm.NewACLs().Topics(u.topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite).Allow("User:" + name).AllowHosts("*")
	if created, err := admin.CreateACLs(ctx, acls); err != nil || created[0].Err != nil {
		t.Fatalf("create an ACL: %+v, %v", created, err)
	}
	entity := kadm.ClientQuotaEntity{{Type: "user", Name: &name}}
	if altered, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}}}}); err != nil || altered[0].Err != nil {
		t.Fatalf("set a quota: %+v, %v", altered, err)
	}
	poller.Until(t, name+" can log in", func() bool { return logInFranz(t, s.listener, login{u.credentials, true}) == "ok" })
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.MaxLifetimeMillis = -1
	var err error
	if u.token, err = create.RequestWith(ctx, s.client(t, u.credentials)); err != nil || u.token.ErrorCode != 0 {
		t.Fatalf("create a delegation token: %+v, %v", u.token, err)
	}
	s.users = append(s.users, u)
}

// changeStore gives the running broker another key store, whose password it stores encrypted.
func (s *securityLedger) changeStore(t *testing.T, admin *kadm.Client) {
	t.Helper()
	password := storePassword
	changes := []kadm.AlterConfig{{Name: "listener.name.login.ssl.keystore.location", Value: &s.later.file}, {Name: "listener.name.login.ssl.keystore.password", Value: &password}}
	if altered, err := admin.AlterBrokerConfigs(within(t, time.Minute), changes, 1); err != nil || altered[0].Err != nil {
		t.Fatalf("change the key store: %+v, %v", altered, err)
	}
}

func (s *securityLedger) client(t *testing.T, c credentials) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.listener.addr), kgo.DialTLSConfig(s.listener.authority.Client("")), kgo.SASL(c.franz))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func (s *securityLedger) check(t *testing.T, admin *kadm.Client, u securedUser) {
	t.Helper()
	ctx := within(t, time.Minute)
	for how, c := range map[string]credentials{"password": u.credentials, "token": tokenCredentials(scram512, u.token.TokenID, u.token.HMAC)} {
		client := s.client(t, c)
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: u.topic, Value: []byte("x")}).FirstErr(); err != nil {
			t.Errorf("by %s, %s writes to %s: %v", how, u.name, u.topic, err)
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: producerTopic, Value: []byte("x")}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("by %s, %s writes to %s: %v", how, u.name, producerTopic, err)
		}
	}
	quotas, err := admin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &u.name}})
	if err != nil || len(quotas) != 1 || len(quotas[0].Values) != 1 || quotas[0].Values[0].Value != 1e6 {
		t.Errorf("the quota of %s: %+v, %v", u.name, quotas, err)
	}
}

// servedSerial returns the serial number of the certificate that the broker presents.
func (s *securityLedger) servedSerial(t *testing.T) string {
	t.Helper()
	conn, err := tls.Dial("tcp", s.listener.addr, s.listener.authority.Client(""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}
