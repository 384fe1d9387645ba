package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

// The structures of PKCS #12 (RFC 7292). A file (pfx) has a list of "safes" (contentInfo), which may be encrypted, and a MAC that
// protects them against changes. A safe has a list of "bags", and each bag has a key or a certificate. The levels are nested as
// byte strings, so each needs its own call of unmarshal.
type (
	pfx struct {
		Version  int
		AuthSafe contentInfo
		MAC      macData `asn1:"optional"`
	}
	contentInfo struct {
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
	}
	macData struct {
		Digest struct {
			Algorithm pkix.AlgorithmIdentifier
			Digest    []byte
		}
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	}
	encryptedData struct {
		Version int
		Content struct {
			Type      asn1.ObjectIdentifier
			Algorithm pkix.AlgorithmIdentifier
			Data      asn1.RawValue `asn1:"tag:0,optional"` // in BER it can have several parts
		}
	}
)

var (
	oidData          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidSignedData    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}
	oidEncryptedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 6}
)

// unmarshal parses one value in BER format, which includes DER. Like Java, it ignores what follows.
func unmarshal(ber []byte, into any) error {
	const depth = 0
	der, _, err := toDER(ber, depth)
	if err != nil {
		return err
	}
	if _, err := asn1.Unmarshal(der, into); err != nil {
		return errStructure // the error of encoding/asn1 is a dump of its state
	}
	return nil
}

// isPKCS12 reports whether the first element of an ASN.1 sequence is the version number of PKCS #12, the integer 3. The caller has
// checked with isASN1 that content begins with a sequence.
func isPKCS12(content []byte) bool {
	header := 2            // the sequence's tag, and the first byte of its length
	if content[1] > 0x80 { // the low bits say how many further bytes the length has
		header += int(content[1] & 0x7f)
	}
	version := []byte{asn1.TagInteger, 1, 3} // tag, length, value
	return len(content) > header && bytes.HasPrefix(content[header:], version)
}

func (r *reader) parsePKCS12(content []byte) ([]Entry, error) {
	var file pfx
	if err := unmarshal(content, &file); err != nil {
		return nil, err
	}
	if !file.AuthSafe.Type.Equal(oidData) {
		return nil, errors.New("it is a PKCS12 file that is signed instead of protected by a password, which is not supported")
	}
	var authenticated []byte // the encoded list of safes, which the MAC covers
	if err := unmarshal(file.AuthSafe.Content.Bytes, &authenticated); err != nil {
		return nil, err
	}
	if err := file.MAC.check(authenticated, r.passwords.Store); err != nil {
		return nil, err
	}
	var safes []contentInfo
	if err := unmarshal(authenticated, &safes); err != nil {
		return nil, err
	}
	c := pkcs12Content{reader: r}
	for _, s := range safes {
		bags, err := s.bags(r.passwords.Store)
		if err != nil {
			return nil, err
		}
		for _, b := range bags {
			if err := c.add(b); err != nil {
				return nil, err
			}
		}
	}
	return c.entries()
}

// check verifies the MAC of message. It does nothing if the file has no MAC, or if the password is not known.
func (m *macData) check(message []byte, password string) error {
	if len(m.Digest.Digest) == 0 || password == "" {
		return nil
	}
	hash, ok := hashes[m.Digest.Algorithm.Algorithm.String()]
	if !ok {
		return fmt.Errorf("its digest uses the algorithm %v, which is not supported: "+
			"write the file again with keytool or openssl pkcs12", m.Digest.Algorithm.Algorithm)
	}
	if err := checkIterations(m.Iterations); err != nil {
		return err
	}
	const forMAC = 3 // the purpose for deriveKey
	h := hmac.New(hash, deriveKey(hash, forMAC, bmpString(password), m.Salt, m.Iterations, hash().Size()))
	h.Write(message)
	if !hmac.Equal(h.Sum(nil), m.Digest.Digest) {
		return ErrPassword
	}
	return nil
}

func (s contentInfo) bags(password string) (bags []safeBag, err error) {
	var plain []byte
	switch {
	case s.Type.Equal(oidData):
		err = unmarshal(s.Content.Bytes, &plain)
	case s.Type.Equal(oidEncryptedData):
		plain, err = decryptSafe(s.Content.Bytes, password)
	default:
		err = errors.New("a part of it is encrypted with a public key, which is not supported")
	}
	if err != nil {
		return nil, err
	}
	err = unmarshal(plain, &bags)
	return bags, err
}

func decryptSafe(content []byte, password string) (plain []byte, err error) {
	var e encryptedData
	if err := unmarshal(content, &e); err != nil {
		return nil, err
	}
	data := e.Content.Data.Bytes
	if e.Content.Data.IsCompound {
		if data, err = joinParts(data); err != nil {
			return nil, err
		}
	}
	plain, err = decrypt(e.Content.Algorithm, data, password)
	// Without a password, decrypt has tried the empty one, which some files really have.
	if password == "" && showsWrongPassword(plain, err) {
		return nil, errors.New("its certificates are encrypted, and its password is not set")
	}
	return plain, err
}

// showsWrongPassword reports whether the result of decrypting a safe shows that the password was wrong. A wrong password usually
// makes decrypt fail, but can also yield garbage that cannot be parsed.
func showsWrongPassword(plain []byte, decryptErr error) bool {
	if decryptErr != nil {
		return errors.Is(decryptErr, ErrPassword)
	}
	var bags []safeBag
	return unmarshal(plain, &bags) != nil
}
