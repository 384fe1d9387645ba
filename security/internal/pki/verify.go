package pki

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file verifies certificates as Java does, so that a certificate that works with Kafka works here too. crypto/x509 builds the
// chains. Its rules differ from Java's in places, so it gets adapted copies of the certificates.

// Role is what the owner of a certificate does in a TLS handshake.
type Role int

// The roles.
const (
	Client           Role = iota
	Server                // a server that signs the key exchange
	DecryptingServer      // a server that decrypts the key exchange, in the cipher suites TLS_RSA_*
)

// Verifier checks certificate chains against a trust store. It is immutable.
type Verifier struct {
	trusted map[string]bool     // by DER form
	anchors []*x509.Certificate // the trusted certificates, as adapt returns them
	roots   *x509.CertPool      // of anchors; nil: the CAs of the system
}

// NewVerifier returns a verifier that trusts these certificates, or the CAs of the system if there
// are none.
func NewVerifier(trusted []*x509.Certificate) *Verifier {
	v := &Verifier{trusted: map[string]bool{}}
	if len(trusted) > 0 {
		v.roots = x509.NewCertPool()
	}
	for _, c := range trusted {
		anchor := v.adapt(c)
		// Make the anchor valid forever, because Java ignores the dates of trusted certificates.
		anchor.NotBefore = time.Time{}
		anchor.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
		v.trusted[string(c.Raw)] = true
		v.anchors = append(v.anchors, anchor)
		v.roots.AddCert(anchor)
	}
	return v
}

// adapt returns a copy of a certificate, changed so that crypto/x509 treats it as Java would. The changes do not break its
// signature, which is checked against the unchanged RawTBSCertificate.
func (v *Verifier) adapt(original *x509.Certificate) *x509.Certificate {
	c := *original
	// crypto/x509 finds an issuer by comparing the bytes of names, so give the same bytes to names that Java counts as equal.
	// Skip this if the system's CAs are trusted: their names cannot be adapted, and would no longer match.
	if v.roots != nil {
		c.RawSubject = canonical(c.RawSubject)
		c.RawIssuer = canonical(c.RawIssuer)
	}
	if key := pssPublicKey(&c); key != nil { // crypto/x509 cannot parse a key that is marked for RSA-PSS
		c.PublicKey = key
		c.PublicKeyAlgorithm = x509.RSA
	}
	// crypto/x509 refuses a critical extension that it has not fully understood. This package checks these two itself.
	c.UnhandledCriticalExtensions = slices.DeleteFunc(slices.Clone(c.UnhandledCriticalExtensions), func(id asn1.ObjectIdentifier) bool {
		return id.Equal(oidNameConstraints) || id.Equal(oidAlternativeNames)
	})
	return &c
}

// Verify checks the certificates that a peer has sent. The first one is its own. As in Java, a
// certificate that is in the trust store itself is accepted without further checks.
func (v *Verifier) Verify(sent []*x509.Certificate, role Role) error {
	if v.trusted[string(sent[0].Raw)] {
		return nil
	}
	adapted := make([]*x509.Certificate, len(sent))
	for i, c := range sent {
		adapted[i] = v.adapt(c)
	}
	// ExtKeyUsageAny turns off crypto/x509's check of key usages, because checkUsage does that below.
	options := x509.VerifyOptions{Roots: v.roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	pssErr := replacePSSSignatures(adapted, v.anchors, &options)
	for _, c := range adapted[1:] {
		options.Intermediates.AddCert(c)
	}
	chains, err := adapted[0].Verify(options)
	if err != nil {
		if pssErr != nil {
			err = fmt.Errorf("%w; %w", err, pssErr)
		}
		return err
	}
	if err := checkConstraints(chains, role); err != nil {
		return err
	}
	return checkUsage(sent[0], role)
}

// checkUsage checks that a certificate may be used in a role. Three extensions can restrict that: the key usage, the extended key
// usage, and the old Netscape certificate type. A missing extension restricts nothing.
func checkUsage(c *x509.Certificate, role Role) error {
	usage := x509.KeyUsageDigitalSignature
	usageName := "digitalSignature"
	if role == DecryptingServer {
		usage = x509.KeyUsageKeyEncipherment
		usageName = "keyEncipherment"
	}
	if value, _ := extension(c, oidKeyUsage); value != nil && c.KeyUsage&usage == 0 {
		return errors.New("its key usage does not include " + usageName)
	}
	extended := x509.ExtKeyUsageServerAuth
	netscapeBit := 1 // in the Netscape type, bit 0 allows TLS clients and bit 1 TLS servers
	side := "servers"
	if role == Client {
		extended = x509.ExtKeyUsageClientAuth
		netscapeBit = 0
		side = "clients"
	}
	restrictsUsage := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) > 0
	allowsRole := slices.Contains(c.ExtKeyUsage, extended) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	if restrictsUsage && !allowsRole {
		return errors.New("its extended key usage does not include TLS " + side)
	}
	if value, _ := extension(c, oidNetscapeType); value != nil {
		var types asn1.BitString
		if _, err := asn1.Unmarshal(value, &types); err != nil || types.At(netscapeBit) == 0 {
			return errors.New("its Netscape certificate type does not include TLS " + side)
		}
	}
	return nil
}
