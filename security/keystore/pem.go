package keystore

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

type block struct {
	label string // such as "PRIVATE KEY"
	der   []byte
}

// blocks returns the parts of a PEM text and skips everything between them. It does not use encoding/pem, which needs line
// breaks, because in a properties file the whole text is often on one line.
func blocks(text string) ([]block, error) {
	const begin, end, dashes = "-----BEGIN ", "-----END ", "-----"
	var found []block
	for {
		_, rest, ok := strings.Cut(text, begin)
		if !ok {
			return found, nil
		}
		label, rest, ok := strings.Cut(rest, dashes)
		if !ok {
			return nil, errors.New("it ends within the first line of a PEM block")
		}
		body, rest, ok := strings.Cut(rest, end)
		if !ok {
			return nil, fmt.Errorf("%s%s%s has no end", begin, label, dashes)
		}
		if strings.Contains(body, "Proc-Type:") {
			return nil, errors.New("a private key is encrypted in OpenSSL's old way: convert it with openssl pkcs8 -topk8")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(withoutHeaders(body)), ""))
		if err != nil {
			return nil, fmt.Errorf("%s%s%s: the text is damaged", begin, label, dashes)
		}
		found = append(found, block{strings.TrimSpace(label), der})
		text = rest
	}
}

// withoutHeaders removes lines such as "Comment: x" from the beginning of a block. Base64 has no colon, so the data begins
// after the line with the last colon.
func withoutHeaders(body string) string {
	if i := strings.LastIndexByte(body, ':'); i >= 0 {
		_, body, _ = strings.Cut(body[i:], "\n")
	}
	return body
}

// parsePEM parses a store in PEM format. For a key store (r.readsKeys), it returns one entry: the private key with its
// certificates. For a trust store, it returns an entry for each certificate, and ignores keys.
func (r *reader) parsePEM(content []byte) ([]Entry, error) {
	text := string(content)
	if properties.Marked(content) { // a byte order mark names the encoding, for example UTF-16 from Windows
		var err error
		if text, err = properties.Text(content); err != nil {
			return nil, err
		}
	}
	found, err := blocks(text)
	if err != nil {
		return nil, err
	}
	var certificates []*x509.Certificate
	var key *block
	for i, b := range found {
		switch {
		case strings.HasSuffix(b.label, "CERTIFICATE"):
			// A certificate that cannot be parsed is skipped. r keeps the error, and errorWithSkipped adds it to the errors below.
			const noAlias = ""
			if c := r.parseCertificate(noAlias, b.der); c != nil {
				certificates = append(certificates, c)
			}
		case strings.HasSuffix(b.label, "PRIVATE KEY"):
			if key != nil && r.readsKeys {
				return nil, errors.New("it has more than one private key")
			}
			key = &found[i]
		}
	}
	if len(certificates) == 0 {
		return nil, r.errorWithSkipped("it has no certificate in PEM format that can be used")
	}
	if !r.readsKeys {
		return numbered(certificates), nil
	}
	if key == nil {
		return nil, errors.New("it has no private key")
	}
	e := Entry{Alias: "kafka"} // Kafka's name for it
	if e.Key, err = pemKey(*key, r.passwords); err != nil {
		return nil, err
	}
	e.Chain = chainOf(e.Key, certificates)
	if e.Chain == nil {
		return nil, r.errorWithSkipped("none of its certificates belongs to the private key")
	}
	return []Entry{e}, nil
}

// numbered returns entries for trusted certificates, with the aliases that Kafka gives them.
func numbered(certificates []*x509.Certificate) []Entry {
	entries := make([]Entry, len(certificates))
	for i, c := range certificates {
		entries[i] = Entry{Alias: fmt.Sprint("kafka", i), Chain: []*x509.Certificate{c}}
	}
	return entries
}

func pemKey(b block, passwords Passwords) (crypto.Signer, error) {
	switch b.label {
	case "ENCRYPTED PRIVATE KEY":
		return passwords.decryptKey(b.der)
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(b.der)
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(b.der)
	}
	return parseKey(b.der) // a plain "PRIVATE KEY"
}

// Inline returns the text of a PEM store whose key and certificates are separate settings.
func Inline(key, certificates string) []byte {
	return []byte(key + "\n" + certificates)
}
