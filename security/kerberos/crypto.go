package kerberos

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

// encryptions is a list of Kerberos encryption types, the preferred one first. Requests to the KDC offer them in this order.
type encryptions []int32

var (
	// strong is always accepted.
	strong = encryptions{
		etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96,
		etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
	}
	// weak is accepted only with allow_weak_crypto, as in Java 17. Old accounts in Windows domains have
	// nothing else.
	weak = encryptions{etypeID.DES3_CBC_SHA1_KD, etypeID.RC4_HMAC}
)

var keySizes = map[int32]int{
	etypeID.AES256_CTS_HMAC_SHA1_96: 32, etypeID.AES128_CTS_HMAC_SHA1_96: 16,
	etypeID.AES256_CTS_HMAC_SHA384_192: 32, etypeID.AES128_CTS_HMAC_SHA256_128: 16,
	etypeID.DES3_CBC_SHA1_KD: 24, etypeID.RC4_HMAC: 16,
}

const howToAccept = "give the principals AES keys, or accept RC4 and 3DES with allow_weak_crypto = true in krb5.conf"

func (e encryptions) check(k types.EncryptionKey) error {
	if !slices.Contains(e, k.KeyType) {
		return fmt.Errorf("keys of the encryption type %d are not accepted: %s", k.KeyType, howToAccept)
	}
	if size := keySizes[k.KeyType]; len(k.KeyValue) != size {
		return fmt.Errorf("a key has %d bytes, want %d", len(k.KeyValue), size)
	}
	return nil
}

// decrypt decrypts a part of a message. usage is Kerberos's number for the kind of message, which goes into the derived key.
func (e encryptions) decrypt(part types.EncryptedData, k types.EncryptionKey, usage uint32) ([]byte, error) {
	if err := e.check(k); err != nil {
		return nil, err
	}
	method, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return nil, err
	}
	// gokrb5 panics if the part is shorter than its fixed overhead: a random prefix (the confounder) and the HMAC.
	if len(part.Cipher) < method.GetConfounderByteSize()+method.GetHMACBitLength()/8 {
		return nil, errors.New("an encrypted part is too short")
	}
	return method.DecryptMessage(k.KeyValue, part.Cipher, usage)
}

// sum returns a checksum of data, computed with the key k. usage is as in decrypt.
func sum(data []byte, k types.EncryptionKey, usage uint32) ([]byte, error) {
	method, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return nil, err
	}
	return method.GetChecksumHash(k.KeyValue, data, usage)
}

// newKey returns a random key of the same type as another one.
func newKey(like types.EncryptionKey) (types.EncryptionKey, error) {
	k := types.EncryptionKey{KeyType: like.KeyType, KeyValue: make([]byte, len(like.KeyValue))}
	_, _ = rand.Read(k.KeyValue) // never fails
	if k.KeyType != etypeID.DES3_CBC_SHA1_KD {
		return k, nil
	}
	// Random bytes are no valid 3DES key, because it needs parity bits. RandomToKey makes one from a shorter random seed.
	method, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return k, err
	}
	seed := k.KeyValue[:method.GetKeySeedBitLength()/8]
	k.KeyValue = method.RandomToKey(seed)
	return k, nil
}
