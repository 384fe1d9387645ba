package tlsconf

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/internal/pki"
	"github.com/gracchus-mq/gracchus/security/keystore"
)

// This file has the checks before a running listener switches to a new key store or trust store.

// checkStoresPresent refuses to add a store, or to remove the key store, as Kafka does.
func checkStoresPresent(before, after config.TLS) error {
	had := before.KeyStore.Exists()
	has := after.KeyStore.Exists()
	switch {
	case has && !had:
		return errors.New("a running listener without a key store cannot get one")
	case had && !has:
		return errors.New("a running listener cannot lose its key store")
	case after.TrustStore.Exists() && !before.TrustStore.Exists():
		return errors.New("a running listener without a trust store cannot get one")
	}
	return nil
}

// checkRenewal checks Kafka's rules for a new key store. Its certificates must have the same subjects as before, unless
// allowSubjects is set. They must keep all alternative names, unless allowHosts is set.
func checkRenewal(before, after []keystore.Entry, allowSubjects, allowHosts bool) error {
	if allowSubjects && allowHosts {
		return nil
	}
	if len(before) != len(after) {
		return fmt.Errorf("the new key store has %d entries, and the old one has %d", len(after), len(before))
	}
	for i := range before {
		was := before[i].Chain[0] // the entry's own certificate; those of its issuers follow
		is := after[i].Chain[0]
		if !allowSubjects && !pki.SameName(was.RawSubject, is.RawSubject) {
			return fmt.Errorf("the new certificate is for %s, and the old one for %s (ssl.allow.dn.changes=true allows it)",
				pki.DisplayName(is), pki.DisplayName(was))
		}
		if !allowHosts && !keepsAlternativeNames(was, is) {
			return fmt.Errorf("the new certificate of %s lacks an alternative name of the old one, "+
				"which is for %s (ssl.allow.san.changes=true allows it)",
				pki.DisplayName(is), strings.Join(hostNames(was), ", "))
		}
	}
	return nil
}

func keepsAlternativeNames(before, after *x509.Certificate) bool {
	for _, name := range pki.AlternativeNames(before) {
		isSame := func(n asn1.RawValue) bool { return bytes.Equal(n.FullBytes, name.FullBytes) }
		if !slices.ContainsFunc(pki.AlternativeNames(after), isSame) {
			return false
		}
	}
	return true
}

// checkNewDates returns an error if the new key store brings a certificate that is not valid now, because clients would refuse it.
func checkNewDates(before, after *state) error {
	inUse := before.ownCertificates()
	for _, e := range after.keys {
		for i, c := range e.Chain {
			isRoot := i > 0 && pki.SameName(c.RawSubject, c.RawIssuer)
			switch {
			case e.Key == nil: // the certificates of an entry without a key are never presented
			case isRoot: // clients do not check the dates of a root CA
			case slices.ContainsFunc(inUse, c.Equal): // the old store has it too, so keeping that store would not help
			default:
				if err := checkDates(c); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkRollingChange tries handshakes between the old stores and the new ones, in both directions. They must work together, because
// the brokers change their stores one after the other.
func checkRollingChange(before, after *state) error {
	peer := before
	if connect(before, before) != nil {
		// The old stores no longer work at all, for example because a certificate has expired. Test only the new ones.
		peer = after
	}
	if err := errors.Join(connect(peer, after), connect(after, peer)); err != nil {
		return fmt.Errorf("brokers with the old stores and brokers with the new ones could not connect to each other: %w", err)
	}
	return nil
}
