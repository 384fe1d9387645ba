package tlsconf

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/internal/pki"
	"github.com/gracchus-mq/gracchus/security/keystore"
)

// state is the parsed content of a listener's key store and trust store, with the TLS configuration made from it. It is immutable:
// a reload creates a new state.
type state struct {
	settings     config.TLS
	content      [2][sha256.Size]byte // digests of the key store and of the trust store, to notice a change
	keys         []keystore.Entry     // all entries of the key store; some may be only a certificate, without a key
	certificates []tls.Certificate    // the entries that have a key, in the form for crypto/tls
	trusted      []*x509.Certificate  // nil: the CAs of the system
	verifier     *pki.Verifier
	server       *tls.Config
	unusable     []string // warnings about certificates that were skipped, or that peers written in Go refuse
}

type stores struct{ keys, trusted []byte }

func readStores(settings config.TLS) (s stores, err error) {
	if s.keys, err = read(settings.KeyStore); err != nil {
		return s, storeError(settings.KeyStore, err)
	}
	if s.trusted, err = read(settings.TrustStore); err != nil {
		return s, storeError(settings.TrustStore, err)
	}
	return s, nil
}

func (s stores) digests() [2][sha256.Size]byte {
	return [2][sha256.Size]byte{sha256.Sum256(s.keys), sha256.Sum256(s.trusted)}
}

func newState(settings config.TLS, content stores) (*state, error) {
	s := &state{settings: settings, content: content.digests()}
	if err := s.parseKeyStore(content.keys); err != nil {
		return nil, storeError(settings.KeyStore, err)
	}
	if err := s.parseTrustStore(content.trusted); err != nil {
		return nil, storeError(settings.TrustStore, err)
	}
	s.verifier = pki.NewVerifier(s.trusted)
	s.server = s.serverConfig()
	return s, nil
}

func (s *state) hasStoresOf(settings config.TLS) bool {
	return s.settings.KeyStore == settings.KeyStore && s.settings.TrustStore == settings.TrustStore
}

func (s *state) parseKeyStore(content []byte) error {
	settings := s.settings.KeyStore
	if !settings.Exists() {
		return nil
	}
	passwords := keystore.Passwords{Store: string(settings.Password), Key: string(settings.KeyPassword)}
	store, err := keystore.Keys(content, format(settings), passwords)
	if err != nil {
		return err
	}
	s.keys = store.Entries
	s.warnAboutSkipped(settings, store)
	for _, e := range s.keys {
		if e.Key == nil {
			continue
		}
		c := tls.Certificate{PrivateKey: e.Key, Leaf: e.Chain[0]}
		for _, one := range e.Chain {
			c.Certificate = append(c.Certificate, one.Raw)
			// Package keystore accepts some certificates that crypto/x509 refuses. This broker can send those, but Go peers fail.
			if _, err := x509.ParseCertificate(one.Raw); err != nil {
				s.unusable = append(s.unusable, fmt.Sprintf("%s: other Gracchus brokers, the gracchus command and clients in Go "+
					"refuse the certificate of %s: %v",
					settings.Properties, pki.DisplayName(one), Explain(err)))
			}
		}
		s.certificates = append(s.certificates, c)
	}
	return nil
}

func (s *state) parseTrustStore(content []byte) error {
	settings := s.settings.TrustStore
	if !settings.Exists() {
		return nil
	}
	store, err := keystore.Trusted(content, format(settings), string(settings.Password))
	if err != nil {
		return err
	}
	s.warnAboutSkipped(settings, store)
	for _, e := range store.Entries {
		s.trusted = append(s.trusted, e.Chain[0])
	}
	return nil
}

// warnAboutSkipped adds a warning for each unparsable certificate in a store. Like all messages here, the warning begins with
// settings.Properties, the prefix of the store's properties, such as ssl.keystore.
func (s *state) warnAboutSkipped(settings config.Store, store keystore.Store) {
	for _, err := range store.Skipped {
		s.unusable = append(s.unusable, fmt.Sprintf("%s: a certificate is skipped: %v", settings.Properties, err))
	}
}

func format(s config.Store) keystore.Format {
	switch s.Type {
	case "PEM":
		return keystore.PEM
	case "":
		return keystore.Any
	}
	return keystore.Binary
}

func storeError(s config.Store, err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err // the message below names the file already
	}
	return fmt.Errorf("%s: %s cannot be used: %w", s.Properties, cmp.Or(s.Location, "the PEM text"), err)
}

// maxStoreBytes bounds how much of a file is read. The largest stores have some hundred
// certificates.
const maxStoreBytes = 16 << 20

// read returns the content of a store, or nil if none is configured. A store without a location is PEM text in the properties.
func read(store config.Store) ([]byte, error) {
	if !store.Exists() {
		return nil, nil
	}
	if store.Location == "" {
		return keystore.Inline(string(store.Key), string(store.Certificates)), nil
	}
	info, err := os.Stat(store.Location)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a file")
	}
	f, err := os.Open(store.Location)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxStoreBytes+1))
	if err == nil && len(content) > maxStoreBytes {
		err = fmt.Errorf("it has more than %d MiB", maxStoreBytes>>20)
	}
	return content, err
}

func (s *state) warnings() []string {
	warnings := slices.Clone(s.unusable)
	check := func(store config.Store, certificates []*x509.Certificate) {
		for _, c := range certificates {
			if err := checkDates(c); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s: %v", store.Properties, err))
			}
		}
	}
	check(s.settings.KeyStore, s.ownCertificates())
	check(s.settings.TrustStore, s.trusted)
	return warnings
}

func (s *state) ownCertificates() (all []*x509.Certificate) {
	for _, e := range s.keys {
		if e.Key != nil {
			all = append(all, e.Chain...)
		}
	}
	return all
}

func checkDates(c *x509.Certificate) error {
	const layout = "2006-01-02 15:04:05 MST"
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate of %s expired on %s", pki.DisplayName(c), c.NotAfter.Format(layout))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate of %s is not valid before %s", pki.DisplayName(c), c.NotBefore.Format(layout))
	}
	return nil
}
