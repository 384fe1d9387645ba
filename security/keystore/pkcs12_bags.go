package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// A PKCS #12 file (RFC 7292) keeps each key and each certificate in a "bag". This file makes the entries of a store from the bags.
type (
	safeBag struct {
		Type       asn1.ObjectIdentifier
		Value      asn1.RawValue  `asn1:"tag:0,explicit"`
		Attributes []bagAttribute `asn1:"set,optional"`
	}
	bagAttribute struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue `asn1:"set"`
	}
	certificateBag struct {
		Type asn1.ObjectIdentifier
		Data []byte `asn1:"tag:0,explicit"`
	}
)

var (
	oidKeyBag          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidEncryptedKeyBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertificateBag  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}

	oidFriendlyName = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 20}
	oidLocalKeyID   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 21}
	// oidTrusted is Java's mark for a trusted certificate.
	oidTrusted = asn1.ObjectIdentifier{2, 16, 840, 1, 113894, 746875, 1, 1}

	oidX509Certificate = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 22, 1}
)

// pkcs12Content is what was found in the bags so far.
type pkcs12Content struct {
	*reader
	keys         []pkcs12Key
	certificates []*x509.Certificate
	ids          []string // ids[i] is the "local key id" of certificates[i]; the certificate's private key has the same id
	trusted      []Entry
}

// pkcs12Key is the entry of a private key. When a trust store is read, keys are not decrypted, and Entry.Key stays nil.
type pkcs12Key struct {
	Entry
	id string
}

func (c *pkcs12Content) add(b safeBag) error {
	switch {
	case b.Type.Equal(oidCertificateBag):
		return c.addCertificate(b)
	case b.Type.Equal(oidEncryptedKeyBag), b.Type.Equal(oidKeyBag):
		return c.addKey(b)
	}
	return nil // other kinds of bags, with secret keys or revocation lists, are ignored
}

func (c *pkcs12Content) addCertificate(b safeBag) error {
	alias, id, trusted := b.attributes()
	var bag certificateBag
	if err := unmarshal(b.Value.Bytes, &bag); err != nil {
		return err
	}
	if !bag.Type.Equal(oidX509Certificate) {
		return nil // other kinds of certificates are ignored
	}
	certificate := c.parseCertificate(alias, bag.Data)
	if certificate == nil {
		return nil
	}
	if trusted {
		c.trusted = append(c.trusted, Entry{Alias: alias, Chain: []*x509.Certificate{certificate}})
	}
	c.certificates = append(c.certificates, certificate)
	c.ids = append(c.ids, id)
	return nil
}

func (c *pkcs12Content) addKey(b safeBag) (err error) {
	alias, id, _ := b.attributes()
	k := pkcs12Key{Entry: Entry{Alias: alias}, id: id}
	switch {
	case !c.readsKeys: // a trust store needs only the key's certificate
	case b.Type.Equal(oidKeyBag):
		k.Key, err = parseKey(b.Value.Bytes)
	default:
		k.Key, err = c.passwords.decryptKey(b.Value.Bytes)
	}
	if err != nil {
		return fmt.Errorf("entry %q: %w", alias, err)
	}
	c.keys = append(c.keys, k)
	return nil
}

func (b safeBag) attributes() (alias, keyID string, trusted bool) {
	for _, a := range b.Attributes {
		switch {
		case a.Type.Equal(oidFriendlyName):
			var name asn1.RawValue
			if _, err := asn1.Unmarshal(a.Values.Bytes, &name); err == nil {
				alias = strings.ToLower(pki.DecodeBMP(name.Bytes)) // as in Java
			}
		case a.Type.Equal(oidLocalKeyID):
			keyID = string(a.Values.Bytes)
		case a.Type.Equal(oidTrusted):
			trusted = true
		}
	}
	return alias, keyID, trusted
}

// entries returns the trusted certificates, and each key with its certificates. The chain of a decrypted key is found by the
// public key. In a trust store the key is not decrypted, so only its own certificate is found, by the local key id.
func (c *pkcs12Content) entries() ([]Entry, error) {
	entries := c.trusted
	for _, k := range c.keys {
		if k.Key != nil {
			k.Chain = chainOf(k.Key, c.certificates)
		} else if i := slices.Index(c.ids, k.id); i >= 0 && k.id != "" {
			k.Chain = c.certificates[i : i+1]
		}
		if k.Chain == nil && k.Key != nil {
			return nil, c.errorWithSkipped(fmt.Sprintf("entry %q: there is no certificate for the private key", k.Alias))
		}
		if k.Chain != nil { // in a trust store, a key without a certificate is just left out
			entries = append(entries, k.Entry)
		}
	}
	return entries, nil
}
