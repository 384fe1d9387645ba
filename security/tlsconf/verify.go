package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// This file builds the configurations of crypto/tls from the type state, which has the parsed key store and trust store.
//
// Java accepts more certificates than crypto/tls does: certificates without a host name among their alternative names,
// expired CAs, and every certificate that is in the trust store itself. Existing clusters use such certificates. The checks
// of crypto/tls are therefore turned off, and VerifyConnection does the whole check on both sides. It also runs when a
// client resumes an earlier session.

// clientAuth maps the values of ssl.client.auth to modes in which crypto/tls asks for a certificate, but does not verify it.
// "none" is missing, and so gets the zero value, tls.NoClientCert.
var clientAuth = map[string]tls.ClientAuthType{"required": tls.RequireAnyClientCert, "requested": tls.RequestClientCert}

func (s *state) serverConfig() *tls.Config {
	c := s.config()
	c.ClientAuth = clientAuth[s.settings.ClientAuth]
	if s.trusted != nil {
		c.ClientCAs = x509.NewCertPool() // only tells clients the names of the CAs, by which they choose their certificate
		for _, ca := range s.trusted {
			c.ClientCAs.AddCert(ca)
		}
	}
	c.VerifyConnection = func(c tls.ConnectionState) error {
		if len(c.PeerCertificates) == 0 {
			return nil // if a certificate were required, crypto/tls would have refused the client already
		}
		return s.verify(c.PeerCertificates, pki.Client)
	}
	return c
}

func (s *state) client(names []string) *tls.Config {
	c := s.config()
	c.InsecureSkipVerify = true // VerifyConnection does the check instead
	c.GetClientCertificate = s.clientCertificate
	c.VerifyConnection = func(c tls.ConnectionState) error {
		if err := s.verify(c.PeerCertificates, serverRole(c.CipherSuite)); err != nil {
			return err
		}
		return s.verifyHost(c.PeerCertificates[0], names)
	}
	if len(names) > 0 {
		c.ServerName = names[0]
	}
	return c
}

func (s *state) config() *tls.Config {
	return &tls.Config{
		Certificates: s.certificates,
		MinVersion:   s.settings.MinVersion,
		MaxVersion:   s.settings.MaxVersion,
		CipherSuites: s.settings.CipherSuites,
		// Use large TLS records from the start. Small first records help only browsers, which show a page before it is complete.
		DynamicRecordSizingDisabled: true,
	}
}

// clientCertificate chooses a certificate that the server accepts. crypto/tls would compare the names of CAs byte by byte, but
// case and string types must not matter. So crypto/tls gets a request without CAs, and checks only the rest, such as the
// signature algorithm. The issuers are compared here.
func (s *state) clientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	anyCA := *request
	anyCA.AcceptableCAs = nil
	hasAcceptedIssuer := func(c *x509.Certificate) bool {
		isIssuer := func(ca []byte) bool { return pki.SameName(ca, c.RawIssuer) }
		return len(request.AcceptableCAs) == 0 || slices.ContainsFunc(request.AcceptableCAs, isIssuer)
	}
	for _, e := range s.keys {
		if e.Key == nil {
			continue
		}
		// s.certificates has the same entry in the form for crypto/tls.
		i := slices.IndexFunc(s.certificates, func(c tls.Certificate) bool { return c.Leaf == e.Chain[0] })
		if anyCA.SupportsCertificate(&s.certificates[i]) == nil && slices.ContainsFunc(e.Chain, hasAcceptedIssuer) {
			return &s.certificates[i], nil
		}
	}
	return &tls.Certificate{}, nil
}

// serverRole returns what the key of a server does in a handshake with this cipher suite: it decrypts with TLS_RSA_*, and signs
// with all others. The certificate must allow that use.
func serverRole(suite uint16) pki.Role {
	if strings.HasPrefix(tls.CipherSuiteName(suite), "TLS_RSA_") {
		return pki.DecryptingServer
	}
	return pki.Server
}

// verify checks the certificates of the other side. An empty chain can only be a server's, because serverConfig does not call
// verify for a client without a certificate.
func (s *state) verify(chain []*x509.Certificate, role pki.Role) error {
	if len(chain) == 0 {
		return errors.New("the server has no certificate")
	}
	if err := s.verifier.Verify(chain, role); err != nil {
		return fmt.Errorf("the certificate of %s is not accepted: %w", pki.DisplayName(chain[0]), err)
	}
	return nil
}

func (s *state) verifyHost(c *x509.Certificate, names []string) error {
	if !s.settings.CheckHostname || len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return hasName(c, name) }) {
		return nil
	}
	return fmt.Errorf("the certificate of %s is not for the host %s, but for %s (an empty %s accepts it)",
		pki.DisplayName(c), strings.Join(names, " or "), strings.Join(hostNames(c), ", "), endpointProperty(s))
}

// endpointProperty returns the name of the setting that turns off the check of host names. Connections to ZooKeeper have their own
// setting.
func endpointProperty(s *state) string {
	if strings.HasPrefix(s.settings.TrustStore.Properties, "zookeeper.") {
		return "zookeeper.ssl.endpoint.identification.algorithm"
	}
	return "ssl.endpoint.identification.algorithm"
}

// hasName reports whether a certificate is for a host. As in Java, the common name counts if there
// is no host name among the alternative names.
func hasName(c *x509.Certificate, host string) bool {
	if c.VerifyHostname(host) == nil {
		return true
	}
	if len(c.DNSNames) > 0 || net.ParseIP(host) != nil {
		return false
	}
	// VerifyHostname ignores the common name, so give it a certificate that has that name as its alternative name.
	byCommonName := x509.Certificate{DNSNames: []string{c.Subject.CommonName}}
	return byCommonName.VerifyHostname(host) == nil
}

func hostNames(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(c.DNSNames) == 0 && c.Subject.CommonName != "" {
		names = append(names, c.Subject.CommonName)
	}
	if len(names) == 0 {
		names = append(names, "no host")
	}
	return names
}
