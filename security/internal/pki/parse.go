// Package pki parses and verifies X.509 certificates with Java's rules. crypto/x509 does the work.
// This package adds the checks that only Java makes, and accepts some certificates that only Java
// accepts.
package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
)

// outline has the top-level parts of a certificate, which can be located without decoding their content. The values point
// into the parsed bytes.
type outline struct {
	Raw  asn1.RawContent
	Body struct {
		Raw                                          asn1.RawContent
		Version                                      int `asn1:"optional,explicit,tag:0"`
		Serial, Algorithm, Issuer, Validity, Subject asn1.RawValue
	}
	Algorithm asn1.RawValue
	Signature asn1.BitString
}

func parseOutline(der []byte) (o outline, ok bool) {
	_, err := asn1.Unmarshal(der, &o)
	return o, err == nil
}

// IsCertificate reports whether der begins with something that has the structure of a certificate.
func IsCertificate(der []byte) bool {
	_, ok := parseOutline(der)
	return ok
}

// Parse parses a certificate from a key store or trust store. Like Java, it ignores bytes after the certificate
// (OpenSSL's TRUSTED CERTIFICATE has some), and accepts any character in a PrintableString.
func Parse(der []byte) (*x509.Certificate, error) {
	o, ok := parseOutline(der)
	if !ok {
		return nil, errors.New("a certificate is damaged")
	}
	c, err := x509.ParseCertificate(o.Raw)
	if err == nil {
		return c, nil
	}
	// crypto/x509 may have refused a character in a PrintableString. Try again with a copy that has no such strings.
	c, err = x509.ParseCertificate(withoutPrintableStrings(o.Raw))
	if err != nil {
		name, _ := Name(o.Body.Subject.FullBytes)
		return nil, fmt.Errorf("the certificate of %q cannot be parsed: %w", name, err)
	}
	// The signature covers the original bytes, so put them back.
	c.Raw = o.Raw
	c.RawTBSCertificate = o.Body.Raw
	c.RawIssuer = o.Body.Issuer.FullBytes
	c.RawSubject = o.Body.Subject.FullBytes
	return c, nil
}

// withoutPrintableStrings returns a copy of a certificate in which each PrintableString of the issuer and the subject is
// relabelled as a T61String. A T61String may contain any character.
func withoutPrintableStrings(der []byte) []byte {
	der = bytes.Clone(der)
	o, _ := parseOutline(der)
	for _, raw := range []asn1.RawValue{o.Body.Issuer, o.Body.Subject} {
		name, err := parseName(raw.FullBytes)
		if err != nil {
			continue
		}
		for _, attributes := range name {
			for _, a := range attributes {
				// FullBytes points into der and begins with the ASN.1 tag, so this changes der in place.
				if tag := &a.Value.FullBytes[0]; *tag == asn1.TagPrintableString {
					*tag = asn1.TagT61String
				}
			}
		}
	}
	return der
}

// extension returns the value of an extension, or nil if the certificate does not have it.
func extension(c *x509.Certificate, id asn1.ObjectIdentifier) (value []byte, critical bool) {
	for _, e := range c.Extensions {
		if e.Id.Equal(id) {
			return e.Value, e.Critical
		}
	}
	return nil, false
}

var (
	oidKeyUsage         = asn1.ObjectIdentifier{2, 5, 29, 15}
	oidAlternativeNames = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidNameConstraints  = asn1.ObjectIdentifier{2, 5, 29, 30}
	oidNetscapeType     = asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}
)

// AlternativeNames returns all subject alternative names of a certificate. The ASN.1 tag of a name says which kind it is,
// for example 2 for a DNS name.
func AlternativeNames(c *x509.Certificate) (names []asn1.RawValue) {
	value, _ := extension(c, oidAlternativeNames)
	if _, err := asn1.Unmarshal(value, &names); err != nil {
		return nil // the extension is missing; crypto/x509 would have refused a malformed one
	}
	return names
}
