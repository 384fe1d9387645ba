package workload

import (
	"crypto/tls"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TLSSuite is the cipher suite of all measurements.
const TLSSuite = tls.TLS_AES_128_GCM_SHA256

const KeyRSA, KeyECDSA = "RSA-2048", "ECDSA P-256"

// Certificates are the key stores of the measured brokers, and the settings of their clients.
type Certificates struct {
	Authority *harness.CA
	Stores    map[string]string // file, by the kind of key
	Config    *tls.Config       // each connection has a full handshake
}

func NewCertificates(t harness.TB) *Certificates {
	authority := harness.NewCA(t, "authority")
	c := &Certificates{Authority: authority, Config: authority.Client(""), Stores: map[string]string{
		KeyRSA: authority.IssueRSA("rsa", 24*time.Hour), KeyECDSA: authority.Issue("ecdsa", 24*time.Hour),
	}}
	c.Config.MinVersion = tls.VersionTLS13
	// Java's clients offer this key exchange, and Kafka takes it. With Go's default, Gracchus would do a
	// post-quantum exchange as well, which Kafka does not know.
	c.Config.CurvePreferences = []tls.CurveID{tls.X25519}
	c.Config.VerifyConnection = func(s tls.ConnectionState) error {
		if s.CipherSuite != TLSSuite {
			return fmt.Errorf("the broker chose %s; all brokers must use %s", tls.CipherSuiteName(s.CipherSuite), tls.CipherSuiteName(TLSSuite))
		}
		return nil
	}
	return c
}

func (c *Certificates) Client() kgo.Opt { return kgo.DialTLSConfig(c.Config) }
