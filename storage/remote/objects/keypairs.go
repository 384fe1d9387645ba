package objects

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// keyPairs has the configured RSA keys, by id. A segment's data key is stored encrypted with one of these keys, as
// "id:encrypted key".
type keyPairs map[string]*rsa.PrivateKey

func readKeyPairs(settings remoteconfig.Objects, fsys vfs.FS) (keyPairs, error) {
	pairs := keyPairs{}
	for id, files := range settings.KeyPairs {
		if strings.TrimSpace(id) == "" || strings.Contains(id, ":") {
			return nil, fmt.Errorf("encryption.key.pairs has %q, but an id must not be empty or contain a colon", id)
		}
		var err error
		pairs[id], err = readKeyPair(files, fsys)
		if err == nil {
			_, _, err = pairs.newDataKey(id) // a trial, which fails if the key is too short
		}
		if err != nil {
			return nil, fmt.Errorf("cannot use the key pair %q of tiered storage: %w", id, err)
		}
	}
	if id := settings.KeyPairID; id != "" && pairs[id] == nil {
		return nil, fmt.Errorf("encryption.key.pair.id is %q, but encryption.key.pairs does not have it", id)
	}
	return pairs, nil
}

func readKeyPair(files remoteconfig.KeyPair, fsys vfs.FS) (*rsa.PrivateKey, error) {
	public, err := readKey(fsys, files.PublicKeyFile, "PUBLIC KEY", x509.ParsePKIXPublicKey, x509.ParsePKCS1PublicKey)
	if err != nil {
		return nil, err
	}
	private, err := readKey(fsys, files.PrivateKeyFile, "PRIVATE KEY", x509.ParsePKCS8PrivateKey, x509.ParsePKCS1PrivateKey)
	if err != nil {
		return nil, err
	}
	if !public.Equal(private.Public()) {
		return nil, fmt.Errorf("the public key in %s does not belong to the private key in %s", files.PublicKeyFile, files.PrivateKeyFile)
	}
	return private, nil
}

// readKey reads an RSA key from the PEM block with this label. It accepts PKCS #1, and the encoding that parse reads.
func readKey[K any](fsys vfs.FS, file, label string, parse func([]byte) (any, error), parsePKCS1 func([]byte) (*K, error)) (*K, error) {
	const maxFileBytes = 1 << 20
	data, err := vfs.ReadFile(fsys, file, maxFileBytes)
	if err != nil {
		return nil, err
	}
	der, err := findPEM(data, label)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if key, err := parsePKCS1(der); err == nil {
		return key, nil
	}
	parsed, err := parse(der)
	if key, ok := parsed.(*K); ok && err == nil {
		return key, nil
	}
	return nil, fmt.Errorf("%s has no valid RSA key; make one with: openssl genpkey -algorithm RSA", file)
}

// findPEM returns the content of the first block whose type ends with the label. So "PRIVATE KEY" also finds an
// "RSA PRIVATE KEY". Lines may be indented.
func findPEM(data []byte, label string) ([]byte, error) {
	// Text decodes the file by its byte order mark. If that fails, no block is found, which is reported below.
	text, _ := properties.Text(data)
	var rest []byte // the text without indentation, which pem.Decode does not accept
	for line := range strings.Lines(text) {
		rest = append(rest, strings.TrimSpace(line)...)
		rest = append(rest, '\n')
	}
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			break
		}
		if !strings.HasSuffix(block.Type, label) {
			continue
		}
		// A key with a password has the word ENCRYPTED in its type (PKCS #8), or in a header (the older format of OpenSSL).
		if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, errors.New("the key has a password; remove it with: openssl pkey -in FILE -out NEW_FILE")
		}
		return block.Bytes, nil
	}
	return nil, fmt.Errorf("there is no complete PEM block that begins with -----BEGIN %s-----", label)
}
