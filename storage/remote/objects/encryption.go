package objects

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha3"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// If encryption is configured, each uploaded segment gets a random AES key of its own, the data key. The data key is in turn
// encrypted ("wrapped") with one of the operator's RSA key pairs. The wrapped key is stored in the manifest.

const (
	dataKeyBytes = 32 // also the length of encryptionJSON.AAD
	nonceBytes   = 12
	sealBytes    = nonceBytes + 16 // what encryption adds to a chunk: the nonce and the tag
)

// ErrUnknownKeyPair means that the key pair that has encrypted a segment is not configured.
var ErrUnknownKeyPair = errors.New("encryption.key.pairs lacks the key pair")

// encryptionJSON is a wrapped data key in a manifest.
type encryptionJSON struct {
	DataKey string `json:"dataKey"` // the id of the key pair, a colon, and the wrapped key in base64
	AAD     []byte `json:"aad"`     // GCM's additional authenticated data: random bytes that are the same for the whole segment
}

// dataKey encrypts the chunks and indexes of one segment with AES-256-GCM. A nil *dataKey leaves them unencrypted.
type dataKey struct {
	gcm cipher.AEAD
	aad []byte
}

func makeDataKey(secret, aad []byte) (*dataKey, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return &dataKey{gcm, aad}, err
}

// newDataKey returns a random key, and the same key wrapped with the key pair that has this id. The id "" means no
// encryption, and both results are then nil.
func (pairs keyPairs) newDataKey(id string) (*dataKey, *encryptionJSON, error) {
	if id == "" {
		return nil, nil, nil
	}
	secret := make([]byte, dataKeyBytes)
	aad := make([]byte, dataKeyBytes)
	rand.Read(secret)
	rand.Read(aad)
	wrapped, err := rsa.EncryptOAEP(sha3.New512(), rand.Reader, &pairs[id].PublicKey, secret, nil)
	if err != nil {
		return nil, nil, fmt.Errorf("%w; use a key of at least 2048 bits", err)
	}
	key, err := makeDataKey(secret, aad)
	return key, &encryptionJSON{DataKey: id + ":" + base64.StdEncoding.EncodeToString(wrapped), AAD: aad}, err
}

// unwrap decrypts the data key of a manifest.
func (pairs keyPairs) unwrap(e *encryptionJSON) (*dataKey, error) {
	id, text, _ := strings.Cut(e.DataKey, ":")
	wrapped, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(wrapped) == 0 || len(e.AAD) != dataKeyBytes {
		return nil, errors.New("its data key is invalid")
	}
	if pairs[id] == nil {
		return nil, fmt.Errorf("%w %.100q, which has encrypted the segment", ErrUnknownKeyPair, id)
	}
	secret, err := rsa.DecryptOAEP(sha3.New512(), nil, pairs[id], wrapped, nil)
	if err != nil {
		return nil, fmt.Errorf("the key pair %q cannot decrypt it; check that the pair still has the same keys", id)
	}
	return makeDataKey(secret, e.AAD)
}

// seal encrypts a chunk in place. roomAndChunk has nonceBytes of room for the nonce, and then the chunk. The result is the
// nonce, the encrypted chunk and the tag.
func (k *dataKey) seal(roomAndChunk []byte) []byte {
	nonce, chunk := roomAndChunk[:nonceBytes], roomAndChunk[nonceBytes:]
	if k == nil {
		return chunk
	}
	rand.Read(nonce)
	// Seal appends to its first argument. The nonce ends where the chunk begins, so the encrypted bytes overwrite the chunk.
	return k.gcm.Seal(nonce, nonce, chunk, k.aad)
}

// open decrypts a chunk in place.
func (k *dataKey) open(sealed []byte) ([]byte, error) {
	if k == nil {
		return sealed, nil
	}
	if len(sealed) < sealBytes {
		return nil, errors.New("an encrypted chunk is too short")
	}
	nonce, chunk := sealed[:nonceBytes], sealed[nonceBytes:]
	return k.gcm.Open(chunk[:0], nonce, chunk, k.aad)
}
