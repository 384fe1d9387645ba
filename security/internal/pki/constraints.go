package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// This file checks the name constraints of CAs. crypto/x509 applies them only to the host names, addresses, mailboxes and
// URIs among the alternative names. But a Kafka user is named by the subject, so this file checks the subject too.

// The forms of names, which are their ASN.1 tags (RFC 5280, section 4.2.1.6).
const (
	formMailbox   = 1
	formHost      = 2
	formDirectory = 4 // a distinguished name like the subject, such as CN=alice,O=Example
	formURI       = 6
	formAddress   = 7
)

type nameConstraints struct {
	Permitted []subtree `asn1:"optional,tag:0"`
	Excluded  []subtree `asn1:"optional,tag:1"`
}

// subtree is a base name and all names below it, such as a domain and its hosts.
type subtree struct {
	Base    asn1.RawValue
	Minimum int `asn1:"optional,tag:0"`
	Maximum int `asn1:"optional,tag:1,default:-1"`
}

// checkConstraints returns nil if one of the chains satisfies the name constraints of its CAs. Each
// chain leads from the peer's certificate through its CAs to a trusted certificate. role says whether the peer is a client or a server.
func checkConstraints(chains [][]*x509.Certificate, role Role) (err error) {
	// One passing chain is enough. This does not let a peer evade the constraints of a trusted intermediate CA by a longer chain
	// to a trusted root, because the longer chain contains the intermediate CA too.
	for _, chain := range chains {
		err = checkChain(chain, role)
		if err == nil {
			return nil
		}
	}
	return err
}

func checkChain(chain []*x509.Certificate, role Role) error {
	for i := 1; i < len(chain); i++ {
		if err := checkBelowCA(chain, i, role); err != nil {
			return fmt.Errorf("it violates a name constraint of the CA %q: %w", chain[i].Subject, err)
		}
	}
	return nil
}

// checkBelowCA applies the name constraints of the CA chain[i], if it has any, to the certificates before it in the chain.
func checkBelowCA(chain []*x509.Certificate, i int, role Role) error {
	peer, intermediates, ca := chain[0], chain[1:i], chain[i]
	der, critical := extension(ca, oidNameConstraints)
	if der == nil {
		return nil
	}
	constraints, err := parseConstraints(der)
	if err != nil {
		return err
	}
	if err := constraints.check(peer, critical); err != nil {
		return err
	}
	for _, c := range intermediates {
		if bytes.Equal(c.RawSubject, c.RawIssuer) { // a CA that changes its key issues a certificate to itself, which is exempt
			continue
		}
		if err := constraints.check(c, critical); err != nil {
			return err
		}
	}
	// One check remains, that of the common name and the mailbox in the subject. Only this check is waived if the CA is the trusted
	// certificate. Java does not apply that CA's constraints, so existing clusters can have common names that violate them.
	if isTrusted := i == len(chain)-1; isTrusted {
		return nil
	}
	return checkCommonNameAndMailbox(ca, peer, role)
}

func parseConstraints(der []byte) (n nameConstraints, err error) {
	if _, err := asn1.Unmarshal(der, &n); err != nil {
		return n, errors.New("the constraint is damaged")
	}
	for _, s := range slices.Concat(n.Permitted, n.Excluded) {
		if s.Minimum != 0 || s.Maximum != -1 {
			return n, errors.New("a minimum or maximum is not supported")
		}
		if s.Base.Tag == formDirectory {
			if _, err := parseName(s.Base.Bytes); err != nil {
				return n, errors.New("the constraint is damaged")
			}
		}
	}
	return n, nil
}

// check checks the names of a certificate that crypto/x509 has not checked.
func (n nameConstraints) check(c *x509.Certificate, critical bool) error {
	o, ok := parseOutline(c.Raw) // parse the subject again, because this package may have replaced c.RawSubject by a canonical form
	if !ok {
		return errors.New("the certificate is damaged")
	}
	if subject := o.Body.Subject; len(subject.Bytes) > 0 {
		if err := n.checkDirectoryName(subject.FullBytes); err != nil {
			return err
		}
	}
	for _, name := range AlternativeNames(c) {
		switch name.Tag {
		case formMailbox, formHost, formURI, formAddress: // crypto/x509 has checked these
		case formDirectory:
			if err := n.checkDirectoryName(name.Bytes); err != nil {
				return err
			}
		default:
			// This code cannot check other forms. It refuses such a name if a critical extension constrains its form.
			sameForm := func(s subtree) bool { return s.Base.Tag == name.Tag }
			if critical && (slices.ContainsFunc(n.Permitted, sameForm) || slices.ContainsFunc(n.Excluded, sameForm)) {
				return fmt.Errorf("constraints on alternative names of the form %d are not supported", name.Tag)
			}
		}
	}
	return nil
}

func (n nameConstraints) checkDirectoryName(der []byte) error {
	text, err := Name(der)
	if err != nil {
		return errors.New("a directory name is damaged")
	}
	// Equal names have the same canonical form. A name is in a subtree if its form begins with that of the base.
	canonicalName := canonical(der)
	contains := func(base []byte) bool { return bytes.HasPrefix(canonicalName, canonical(base)) }
	return checkName(text, directoryNames(n.Permitted), directoryNames(n.Excluded), contains)
}

func directoryNames(subtrees []subtree) (names [][]byte) {
	for _, s := range subtrees {
		if s.Base.Tag == formDirectory {
			names = append(names, s.Base.Bytes)
		}
	}
	return names
}

func checkName[T any](name string, permitted, excluded []T, contains func(T) bool) error {
	if slices.ContainsFunc(excluded, contains) {
		return fmt.Errorf("%q is excluded", name)
	}
	if len(permitted) > 0 && !slices.ContainsFunc(permitted, contains) {
		return fmt.Errorf("%q is not permitted", name)
	}
	return nil
}
