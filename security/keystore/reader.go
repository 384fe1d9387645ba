package keystore

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// reader reads one key store or trust store, in any format.
type reader struct {
	passwords Passwords
	readsKeys bool    // false for a trust store
	skipped   []error // why certificates could not be parsed
}

var (
	magicJKS   = []byte{0xfe, 0xed, 0xfe, 0xed}
	magicJCEKS = []byte{0xce, 0xce, 0xce, 0xce}
)

// parse recognizes the format by the content, and reads the entries. format is what the caller expects: PEM makes parse refuse
// a JKS or PKCS12 file, and Binary makes it refuse a PEM file.
func (r *reader) parse(content []byte, format Format) ([]Entry, error) {
	switch {
	case len(content) == 0:
		return nil, errors.New("the file is empty")
	case bytes.HasPrefix(content, magicJCEKS):
		return nil, errors.New("it is a JCEKS store, which is not supported: " +
			"use PEM files instead, or convert it with keytool -importkeystore -deststoretype PKCS12")
	case bytes.HasPrefix(content, magicJKS):
		if format == PEM {
			return nil, errors.New("it is not a PEM file: set the store's type to JKS")
		}
		return sortedByAlias(r.parseJKS(content))
	case !isASN1(content):
		if format == Binary {
			return nil, errors.New("it is neither a JKS nor a PKCS12 file; for a PEM file set the store's type to PEM")
		}
		return r.parsePEM(content)
	case isPKCS12(content):
		if format == PEM {
			return nil, errors.New("it is not a PEM file: set the store's type to PKCS12")
		}
		return sortedByAlias(r.parsePKCS12(content))
	}
	return r.parseDER(content)
}

func sortedByAlias(entries []Entry, err error) ([]Entry, error) {
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Alias, b.Alias) })
	return entries, err
}

// isASN1 reports whether a file is an ASN.1 sequence. Its first byte is not enough: the tag of a sequence is also the character "0",
// and a PEM file may begin with any text. The second byte of a sequence begins its length, and is not ASCII if the sequence is long.
// So a file that begins with "0" counts as ASN.1 if its second byte is not ASCII, or if it has no PEM block.
func isASN1(content []byte) bool {
	if len(content) < 2 || content[0] != tagSequence {
		return false
	}
	return content[1] >= 0x80 || !bytes.Contains(content, []byte("-----BEGIN "))
}

func (r *reader) parseDER(content []byte) ([]Entry, error) {
	var signed contentInfo
	switch {
	case unmarshal(content, &signed) == nil && signed.Type.Equal(oidSignedData):
		return nil, errors.New("it is a PKCS #7 file: " +
			"convert it with openssl pkcs7 -inform DER -print_certs, and set the store's type to PEM")
	case !pki.IsCertificate(content):
		return nil, errors.New("it is neither a PKCS12 file nor a certificate: it is damaged, " +
			"or it is a private key in DER format, which openssl pkey -inform DER converts to PEM")
	case r.readsKeys:
		return nil, errors.New("it is a certificate in DER format, without a private key: " +
			"convert it with openssl x509 -inform DER, put it into one file with the key, and set the store's type to PEM")
	}
	var certificates []*x509.Certificate
	for len(content) > 0 { // as in Java, the file can have several certificates in a row
		var one asn1.RawValue
		var err error
		if content, err = asn1.Unmarshal(content, &one); err != nil {
			break // ignore what follows the last certificate, such as a line end
		}
		const noAlias = ""
		if c := r.parseCertificate(noAlias, one.FullBytes); c != nil {
			certificates = append(certificates, c)
		}
	}
	return numbered(certificates), nil // with Kafka's aliases: kafka0, kafka1 and so on
}

// parseCertificate parses a certificate. If that fails, it adds the error to r.skipped, and returns nil.
func (r *reader) parseCertificate(alias string, der []byte) *x509.Certificate {
	c, err := pki.Parse(der)
	if err != nil {
		if alias != "" {
			err = fmt.Errorf("entry %q: %w", alias, err)
		}
		r.skipped = append(r.skipped, err)
	}
	return c
}

// errorWithSkipped returns an error with a text about a missing certificate. If certificates were skipped, it adds the error of the
// first, because that is the likely cause.
func (r *reader) errorWithSkipped(text string) error {
	if len(r.skipped) == 0 {
		return errors.New(text)
	}
	return fmt.Errorf("%s; %w", text, r.skipped[0])
}
