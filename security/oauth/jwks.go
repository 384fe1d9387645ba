package oauth

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// minRSABits is the size of the smallest RSA key that is accepted. Kafka has the same limit.
const minRSABits = 2048

// parsedKeys is the content of a JSON web key set (RFC 7517).
type parsedKeys struct {
	keys    []jose.JSONWebKey
	skipped []skippedKey
}

type skippedKey struct{ id, reason string }

// webKey has the fields of a key that are needed to verify tokens. This file parses keys itself, because go-jose's
// parser also checks the other fields, such as thumbprints, and so refuses some keys that Kafka accepts.
type webKey struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid"`
	Use        string   `json:"use"`
	Operations []string `json:"key_ops"`
	Algorithm  string   `json:"alg"`
	N          string   `json:"n"`
	E          string   `json:"e"`
	Curve      string   `json:"crv"`
	X          string   `json:"x"`
	Y          string   `json:"y"`
}

// parseKeys reads a JSON web key set. An unusable key is no error, but is listed as skipped. An error never quotes the input.
func parseKeys(data []byte) (parsed parsedKeys, err error) {
	text, err := properties.Text(data)
	if err != nil {
		return parsed, fmt.Errorf("no JSON web key set: %w", err)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal([]byte(text), &set) != nil || set.Keys == nil {
		return parsed, errors.New(`no JSON web key set: it must be a JSON object with a list of "keys"`)
	}
	for _, raw := range set.Keys {
		var w webKey
		if json.Unmarshal(raw, &w) != nil {
			parsed.skipped = append(parsed.skipped, skippedKey{w.ID, "it is not a JSON object, or a field has a wrong type"})
		} else if key, err := w.parse(); err != nil {
			parsed.skipped = append(parsed.skipped, skippedKey{w.ID, err.Error()})
		} else {
			parsed.keys = append(parsed.keys, key)
		}
	}
	return parsed, nil
}

var errNotForSignatures = errors.New("it is not for signatures")

// parse returns the public key, or an error that says why it cannot verify signatures.
func (w webKey) parse() (key jose.JSONWebKey, err error) {
	hasEncryptionAlgorithm := w.Algorithm == "RSA1_5" || strings.HasPrefix(w.Algorithm, "RSA-OAEP") || strings.HasPrefix(w.Algorithm, "ECDH-")
	otherUse := w.Use != "" && w.Use != "sig"
	cannotVerify := len(w.Operations) > 0 && !slices.Contains(w.Operations, "verify")
	probablyEncrypts := hasEncryptionAlgorithm && w.Use == "" // an explicit use "sig" overrules the algorithm
	if otherUse || cannotVerify || probablyEncrypts {
		return key, errNotForSignatures
	}
	key.KeyID = w.ID
	// A key with an algorithm verifies only tokens with that algorithm. Some issuers write a value that is no signature algorithm,
	// such as "RSA". Ignore such a value, or the key would match no token.
	if slices.Contains(algorithms, jose.SignatureAlgorithm(w.Algorithm)) {
		key.Algorithm = w.Algorithm
	}
	switch {
	case w.Type == "RSA":
		key.Key, err = w.rsaKey()
	case w.Type == "EC":
		key.Key, err = w.ecKey()
	case w.Type == "OKP" && w.Curve == "Ed25519":
		key.Key, err = w.ed25519Key()
	default:
		err = fmt.Errorf("its type is %.20q; RSA, EC and Ed25519 keys are supported", strings.TrimSpace(w.Type+" "+w.Curve))
	}
	return key, err
}

func (w webKey) rsaKey() (crypto.PublicKey, error) {
	n, err := decodeField("n", w.N)
	if err != nil {
		return nil, err
	}
	e, err := decodeField("e", w.E)
	if err != nil {
		return nil, err
	}
	modulus := new(big.Int).SetBytes(n)
	exponent := new(big.Int).SetBytes(e)
	switch {
	case modulus.BitLen() < minRSABits:
		return nil, fmt.Errorf("it has %d bits, and RSA keys need %d", modulus.BitLen(), minRSABits)
	case !exponent.IsInt64() || exponent.Int64() < 3 || exponent.Int64() > math.MaxInt32:
		return nil, errors.New("its exponent is not between 3 and 2^31")
	}
	return &rsa.PublicKey{N: modulus, E: int(exponent.Int64())}, nil
}

var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

func (w webKey) ecKey() (crypto.PublicKey, error) {
	curve, known := curves[w.Curve]
	if !known {
		return nil, fmt.Errorf("its curve is %.20q; P-256, P-384 and P-521 are supported", w.Curve)
	}
	x, err := decodeField("x", w.X)
	if err != nil {
		return nil, err
	}
	y, err := decodeField("y", w.Y)
	if err != nil {
		return nil, err
	}
	// Each coordinate must have exactly size bytes. But some issuers add a leading zero byte, and others leave one out.
	size := (curve.Params().BitSize + 7) / 8
	padded := func(b []byte) []byte {
		b = bytes.TrimLeft(b, "\x00")
		return append(make([]byte, max(size-len(b), 0)), b...)
	}
	const uncompressedPoint = 4 // the first byte of this encoding
	key, err := ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{uncompressedPoint}, padded(x), padded(y)))
	if err != nil {
		return nil, errors.New("its point is not on its curve")
	}
	return key, nil
}

func (w webKey) ed25519Key() (crypto.PublicKey, error) {
	x, err := decodeField("x", w.X)
	if err == nil && len(x) != ed25519.PublicKeySize {
		err = fmt.Errorf("it has %d bytes, and Ed25519 keys have %d", len(x), ed25519.PublicKeySize)
	}
	return ed25519.PublicKey(x), err
}

// toBase64URL converts standard base64 to base64url, and removes padding and blanks, so that both forms are accepted.
// The decoder skips line ends itself.
var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "", "\t", "")

func decodeField(name, value string) ([]byte, error) {
	b, err := base64.RawURLEncoding.DecodeString(toBase64URL.Replace(value))
	if err != nil || len(b) == 0 {
		return nil, fmt.Errorf("its field %q is missing, or is not base64", name)
	}
	return b, nil
}
