package main

import (
	"crypto/tls"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// certificates are the key stores of the measured brokers, and the settings of their clients.
type certificates struct {
	authority *harness.CA
	stores    map[string]string // file, by the kind of key
	config    *tls.Config       // each connection has a full handshake
}

func newCertificates(t harness.TB) *certificates {
	authority := harness.NewCA(t, "authority")
	c := &certificates{authority: authority, config: authority.Client(""), stores: map[string]string{
		keyRSA: authority.IssueRSA("rsa", 24*time.Hour), keyECDSA: authority.Issue("ecdsa", 24*time.Hour),
	}}
	c.config.MinVersion = tls.VersionTLS13
	// Java's clients offer this key exchange, and Kafka takes it. With Go's default, Gracchus would do a
	// post-quantum exchange as well, which Kafka does not know.
	c.config.CurvePreferences = []tls.CurveID{tls.X25519}
	c.config.VerifyConnection = func(s tls.ConnectionState) error {
		if s.CipherSuite != tlsSuite {
			return fmt.Errorf("the broker chose %s; all brokers must use %s", tls.CipherSuiteName(s.CipherSuite), tls.CipherSuiteName(tlsSuite))
		}
		return nil
	}
	return c
}

func (c *certificates) client() kgo.Opt { return kgo.DialTLSConfig(c.config) }
