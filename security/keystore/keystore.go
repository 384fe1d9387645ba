// Package keystore reads the key stores and trust stores of Java and of OpenSSL: PEM, PKCS12 and
// JKS. It also reads files that other libraries for these formats refuse: a key store that is used as a
// trust store, a trust store without its password, and a store with Java's mark for trusted certificates.
package keystore

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"errors"
	"slices"
)

// Entry is a private key with its certificates, or one trusted certificate.
type Entry struct {
	Alias string
	// Key is nil for a trusted certificate, and for all entries of a trust store.
	Key crypto.Signer
	// Chain begins with the entry's own certificate. The certificate of each issuer follows.
	Chain []*x509.Certificate
}

// Format is a format of stores, or a group of them.
type Format int

// The formats that a caller can ask for. JKS and PKCS12 share one constant, because Java reads both under the name of either.
const (
	Any Format = iota
	PEM
	Binary // JKS or PKCS12
)

// Passwords protect a store. "" means that a password is empty or not known.
type Passwords struct {
	Store string
	Key   string // of the private keys; "" means that it is the store's password, or is empty
}

// decryptKey decrypts a private key with the password p.Key. If p.Key is "", the password is either not set or really empty.
// decryptKey then tries the store's password first, and the empty password second. If both fail, it returns the first error.
func (p Passwords) decryptKey(der []byte) (crypto.Signer, error) {
	key, err := decryptKey(der, cmp.Or(p.Key, p.Store))
	if err != nil && p.Key == "" && p.Store != "" {
		if key, err := decryptKey(der, ""); err == nil {
			return key, nil
		}
	}
	return key, err
}

// ErrPassword means that the password of the store is wrong.
var ErrPassword = errors.New("the password is wrong, or the file is damaged")

// Store is the content of a key store or a trust store.
type Store struct {
	// Entries are in the order of their aliases.
	Entries []Entry
	// Skipped has one error for each certificate that Go cannot parse. Java can parse more, and one
	// unusual CA in a company's trust store must not make the others useless.
	Skipped []error
}

// Keys reads a key store. Every private key must be readable, and there must be at least one.
func Keys(content []byte, format Format, passwords Passwords) (Store, error) {
	r := reader{passwords: passwords, readsKeys: true}
	entries, err := r.parse(content, format)
	if err != nil {
		return Store{}, err
	}
	if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Key != nil }) {
		return Store{}, errors.New("it has no private key")
	}
	return Store{Entries: entries, Skipped: r.skipped}, nil
}

// Trusted reads a trust store. As in Java, it trusts the entries that are only a certificate, and the own certificate of each private
// key, but not the issuers in the key's chain. Without a password, the file's integrity is not checked. The file can also be a
// certificate in DER format.
func Trusted(content []byte, format Format, password string) (Store, error) {
	r := reader{passwords: Passwords{Store: password}}
	entries, err := r.parse(content, format)
	switch {
	case err != nil:
		return Store{}, err
	case len(entries) == 0 && len(r.skipped) > 0:
		return Store{}, r.errorWithSkipped("it has no usable certificate")
	case len(entries) == 0:
		return Store{}, errors.New("it has no trusted certificate (keytool -importcert stores one, " +
			"and so does openssl pkcs12 -jdktrust anyExtendedKeyUsage)")
	}
	for i := range entries {
		entries[i].Chain = entries[i].Chain[:1]
	}
	return Store{Entries: entries, Skipped: r.skipped}, nil
}
