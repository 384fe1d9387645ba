package keystore

import (
	"crypto/sha1"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
)

// This file reads JKS, Java's own format of key stores. It uses two types. jksReader splits the bytes into entries. The type
// reader, which holds the passwords, then parses the certificates and decrypts the keys.

// jksReader reads the numbers and texts of a JKS file. After an error, every read returns zero.
type jksReader struct {
	rest []byte
	err  error
}

var errEndsEarly = errors.New("the file is damaged: it ends too early")

func (r *jksReader) bytes(n uint32) []byte {
	if uint64(n) > uint64(len(r.rest)) {
		r.rest = nil
		r.err = errEndsEarly
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *jksReader) uint32() uint32 {
	if b := r.bytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *jksReader) text() string {
	if b := r.bytes(2); b != nil {
		return string(r.bytes(uint32(binary.BigEndian.Uint16(b))))
	}
	return ""
}

// certificate reads a certificate in DER format. From version 2 of JKS on, the name of its type comes first.
func (r *jksReader) certificate(version uint32) ([]byte, error) {
	if version > 1 {
		if kind := r.text(); r.err == nil && kind != "X.509" {
			return nil, fmt.Errorf("it has a certificate of the type %q, which is not supported", kind)
		}
	}
	der := r.bytes(r.uint32())
	return der, r.err
}

// parseJKS reads a whole file. It has a magic number, its version, the number of entries, the entries, and a digest.
func (r *reader) parseJKS(content []byte) ([]Entry, error) {
	const magicSize, headerSize = 4, 12 // the header has the magic number, the version and the number of entries
	digestAt := len(content) - sha1.Size
	if digestAt < headerSize {
		return nil, errEndsEarly
	}
	if password := r.passwords.Store; password != "" { // without the password, the digest cannot be checked
		digest := jksDigest(password, content[:digestAt])
		if subtle.ConstantTimeCompare(digest, content[digestAt:]) != 1 {
			return nil, ErrPassword
		}
	}
	in := jksReader{rest: content[magicSize:digestAt]}
	version := in.uint32()
	if version != 1 && version != 2 {
		return nil, fmt.Errorf("it has version %d of the JKS format, which is not supported", version)
	}
	var entries []Entry
	for left := in.uint32(); left > 0; left-- {
		stored, err := in.entry(version)
		if err != nil {
			return nil, err
		}
		e, err := r.decodeJKS(stored)
		if err != nil {
			return nil, err
		}
		if len(e.Chain) > 0 {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

type jksEntry struct {
	alias        string
	key          []byte // encrypted; nil for a trusted certificate
	certificates [][]byte
}

func (r *jksReader) entry(version uint32) (e jksEntry, err error) {
	const privateKey, trustedCertificate = 1, 2
	kind := r.uint32()
	e.alias = r.text()
	r.bytes(8)         // the date
	count := uint32(1) // the number of certificates; only a private key has a chain of several
	switch {
	case r.err != nil:
		return e, r.err
	case kind == privateKey:
		e.key = r.bytes(r.uint32())
		count = r.uint32()
	case kind != trustedCertificate:
		return e, fmt.Errorf("the file is damaged: there is no entry of the type %d", kind)
	}
	for ; count > 0 && r.err == nil; count-- {
		der, err := r.certificate(version)
		if err != nil {
			return e, fmt.Errorf("entry %q: %w", e.alias, err)
		}
		e.certificates = append(e.certificates, der)
	}
	if r.err != nil || len(e.certificates) == 0 {
		return e, errEndsEarly
	}
	return e, nil
}

// decodeJKS parses the certificates of an entry and decrypts its key. If a certificate cannot be parsed, r.parseCertificate adds the
// error to r.skipped and returns nil. The chain then ends before that certificate.
func (r *reader) decodeJKS(stored jksEntry) (e Entry, err error) {
	e.Alias = stored.alias
	for _, der := range stored.certificates {
		c := r.parseCertificate(e.Alias, der)
		if c == nil {
			break
		}
		e.Chain = append(e.Chain, c)
	}
	if stored.key == nil || !r.readsKeys {
		return e, nil
	}
	if len(e.Chain) == 0 { // a key is useless without its own certificate
		return e, r.skipped[len(r.skipped)-1]
	}
	if e.Key, err = r.passwords.decryptKey(stored.key); err != nil {
		return e, fmt.Errorf("entry %q: %w", e.Alias, err)
	}
	if !belongs(e.Chain[0], e.Key) {
		return e, fmt.Errorf("entry %q: the certificate does not belong to the private key", e.Alias)
	}
	return e, nil
}

func jksDigest(password string, body []byte) []byte {
	h := sha1.New()
	h.Write(utf16BE(password))
	h.Write([]byte("Mighty Aphrodite")) // a fixed text that the format prescribes
	h.Write(body)
	return h.Sum(nil)
}

// decryptJKS decrypts a private key of a JKS file. data has a salt, the encrypted key, and a digest of the plain key. The key is
// XORed with a stream of digests: d1 = SHA-1(password + salt), d2 = SHA-1(password + d1), and so on.
func decryptJKS(data []byte, password string) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errEndsEarly
	}
	last := data[:sha1.Size] // the salt at first, and then the latest digest
	encrypted := data[sha1.Size : len(data)-sha1.Size]
	check := data[len(data)-sha1.Size:]
	secret := utf16BE(password)
	plain := make([]byte, len(encrypted))
	for done := 0; done < len(plain); {
		next := sha1.Sum(slices.Concat(secret, last))
		last = next[:]
		done += subtle.XORBytes(plain[done:], encrypted[done:], last)
	}
	if got := sha1.Sum(slices.Concat(secret, plain)); subtle.ConstantTimeCompare(got[:], check) != 1 {
		return nil, ErrPassword
	}
	return plain, nil
}

// utf16BE returns the UTF-16 units of a text, as two bytes each.
func utf16BE(s string) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}
