package doctor

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

type properties = map[string]string

// withPlain returns the settings of a broker that logs in with PLAIN. All passwords begin with "s3cr3t".
func withPlain(user, password string) properties {
	return properties{
		"inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username=%q password=%q user_broker="s3cr3t" user_app="s3cr3t";`, user, password),
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker;User:ANONYMOUS",
	}
}

// withTLS returns the settings of a broker with a certificate of one CA, which trusts some.
func withTLS(t *testing.T, issuer *tlsconftest.CA, trusted ...*tlsconftest.CA) properties {
	keys := issuer.Issue(t, "broker", func(c *x509.Certificate) {
		c.DNSNames, c.NotAfter = []string{"broker-1", "broker-2", "broker-3"}, time.Now().AddDate(1, 0, 0)
	})
	p := properties{
		"inter.broker.listener.name": "SSL", "ssl.client.auth": "required", "ssl.truststore.type": "PEM",
		"ssl.keystore.type": "PEM", "ssl.keystore.key": string(keys.Key), "ssl.keystore.certificate.chain": string(keys.Certificates),
	}
	for _, ca := range trusted {
		p["ssl.truststore.certificates"] += string(ca.TrustStore().Certificates)
	}
	return p
}

func with(p, changes properties) properties {
	p = maps.Clone(p)
	maps.Copy(p, changes)
	return p
}

// lockedLog is a log that brokers write while a test reads it.
type lockedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Broker 3 comes back with a mistake in its settings, and later without it.
func TestFailedLoginBetweenBrokers(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts many clusters with authentication")
	}
	plain := func(changes properties) func(*testing.T) (right, wrong properties) {
		right := withPlain("broker", "s3cr3t")
		return func(*testing.T) (properties, properties) { return right, with(right, changes) }
	}
	for name, test := range map[string]struct {
		settings func(*testing.T) (right, wrong properties)
		want     []string
		logged   string
	}{
		"a wrong password, without fail-over": {
			settings: plain(with(withPlain("broker", "s3cr3t-wrong"), properties{"gracchus.failover.timeout.ms": "0"})),
			want:     []string{`Broker 3 cannot authenticate at brokers 1, 2 on listener SASL_PLAINTEXT: the credentials for PLAIN are refused`, `JAAS entry .* of broker 3`},
		},
		"a wrong mechanism": {
			settings: plain(properties{
				"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
				"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="s3cr3t";`,
			}),
			want: []string{`Broker 3 cannot authenticate at brokers 1, 2 .* SCRAM-SHA-256, only PLAIN`, `sasl.mechanism.inter.broker.protocol .* of broker 3`},
		},
		"a principal without ClusterAction": {
			settings: plain(withPlain("app", "s3cr3t")),
			want:     []string{`Broker 3 can log in at brokers 1, 2 on listener SASL_PLAINTEXT, but lacks the right ClusterAction`, `super.users of brokers 1, 2`},
			logged:   `at=1.*User:app.*ClusterAction`,
		},
		"a controller without ClusterAction": {
			settings: plain(properties{"super.users": "User:ANONYMOUS"}),
			want:     []string{`Brokers 1, 2 can log in at broker 3 .* lack the right ClusterAction`, `super.users of broker 3`},
		},
		"an untrusted certificate": {
			settings: func(t *testing.T) (right, wrong properties) {
				ca, other := tlsconftest.NewCA(t, "ca"), tlsconftest.NewCA(t, "other")
				return withTLS(t, ca, ca), withTLS(t, other, ca, other)
			},
			want:   []string{`Brokers 1, 2 cannot authenticate at broker 3 on listener SSL: .* is not accepted`, `Give broker 3 a valid certificate for the advertised host`},
			logged: `at=3 .* advice="Give broker 3 a valid certificate, or put its CA into the trust store of broker 1;`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				right, wrong := test.settings(t)
				var log lockedLog
				c := newMemoryCluster(t)
				c.logger = slog.New(slog.NewTextHandler(&log, nil))
				c.startSecured(right)
				check(t, c.examineAll(client.DefaultTimeout))

				c.restartThird(wrong)
				for range 2 {
					r := c.examineAll(client.DefaultTimeout)
					text := ReportText(r)
					expectOnce(t, text, test.want...)
					expectNoOtherAdvice(t, r)
					if page := c.expectPage(1, "/problems", 200, test.want...); strings.Contains(text+page+log.String(), "s3cr3t") {
						t.Error("a password is shown")
					}
					time.Sleep(20 * time.Second)
				}
				for _, pattern := range []string{`WARN msg="this broker cannot authenticate at another one".* advice=`, test.logged} {
					if !regexp.MustCompile(pattern).MatchString(log.String()) {
						t.Errorf("the log lacks %s:\n%.9000s", pattern, log.String())
					}
				}

				c.restartThird(right)
				check(t, c.examineAll(client.DefaultTimeout))
			})
		})
	}
}

// expectNoOtherAdvice fails the test if a report blames the network, or advises to start a broker.
func expectNoOtherAdvice(t *testing.T, r Report) {
	t.Helper()
	for _, p := range r.Problems {
		if p.Check != diagnose.CheckBrokerLogin && regexp.MustCompile(`Start |network|firewall`).MatchString(p.Do) {
			t.Errorf("%s -> %s", p.What, p.Do)
		}
	}
}

// startSecured starts three brokers with these settings, and creates a topic.
func (c *memoryCluster) startSecured(settings properties) {
	c.start(1, with(settings, properties{"zookeeper.connect": "embedded", "gracchus.zookeeper.listen": zooKeeper}))
	c.start(2, with(settings, properties{"zookeeper.connect": zooKeeper}))
	c.start(3, with(settings, properties{"zookeeper.connect": zooKeeper}))
	k, err := kgo.NewClient(kgo.SeedBrokers("broker-1:9092"), kgo.Dialer(c.dial))
	c.must(err)
	defer k.Close()
	_, err = kadm.NewClient(k).CreateTopic(c.t.Context(), 3, 3, nil, "orders")
	c.must(err)
	time.Sleep(5 * time.Second)
}

func (c *memoryCluster) restartThird(settings properties) {
	c.processes[3].Kill()
	time.Sleep(30 * time.Second) // its session ends
	c.start(3, with(settings, properties{"zookeeper.connect": zooKeeper}))
	time.Sleep(10 * time.Second)
}
