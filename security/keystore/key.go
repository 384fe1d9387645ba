package keystore

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// encryptedKey is PKCS #8's EncryptedPrivateKeyInfo. All formats of key stores use it.
type encryptedKey struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// decryptKey decrypts a private key. If the password is wrong, the error says so.
func decryptKey(der []byte, password string) (crypto.Signer, error) {
	var e encryptedKey
	if err := unmarshal(der, &e); err != nil {
		return nil, errKeyDamaged
	}
	plain, err := decrypt(e.Algorithm, e.Data, password)
	if errors.Is(err, ErrPassword) {
		return nil, keyPasswordError(password)
	}
	if err != nil {
		return nil, fmt.Errorf("the private key cannot be decrypted: %w", err)
	}
	key, err := parseKey(plain)
	if errors.Is(err, errKeyDamaged) {
		// decrypt recognizes a wrong password by invalid padding, but one wrong password in 256 passes that check. The key then
		// looks damaged, so blame the password.
		return nil, keyPasswordError(password)
	}
	return key, err
}

func keyPasswordError(password string) error {
	if password == "" {
		return errors.New("the private key is encrypted, and its password is not set")
	}
	return errors.New("the password of the private key is wrong")
}

var errKeyDamaged = errors.New("the private key is damaged")

// parseKey returns the private key of a PKCS #8 structure, if TLS can use it.
func parseKey(ber []byte) (crypto.Signer, error) {
	var info struct {
		Raw       asn1.RawContent
		Version   int
		Algorithm pkix.AlgorithmIdentifier
	}
	if unmarshal(ber, &info) != nil {
		return nil, errKeyDamaged
	}
	if info.Algorithm.Algorithm.Equal(pki.OIDRSAPSS) {
		return nil, errors.New("the private key is an RSA-PSS key, which Go's TLS cannot use: " +
			"make a certificate for an RSA or EC key (its CA may still sign with RSA-PSS)")
	}
	key, err := x509.ParsePKCS8PrivateKey(info.Raw)
	if err != nil {
		return nil, fmt.Errorf("the private key cannot be used: %w", err)
	}
	return signer(key)
}

// signer returns an error if the key is of a type that cannot sign.
func signer(key any) (crypto.Signer, error) {
	s, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("the private key cannot be used: TLS needs an RSA, EC or Ed25519 key, and it is a %T", key)
	}
	return s, nil
}
