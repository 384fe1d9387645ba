package kerberos

import (
	"bytes"
	"crypto/cipher"
	"crypto/des"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/rc4"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

// This file signs ("wraps") and checks messages in the older form, which 3DES keys (RFC 1964, section 1.2.2) and RC4 keys (RFC 4757,
// section 7.3) use. A signed message is a "token". Inside the GSS-API framing, it has these parts:
//
//	header     8 bytes: tokenWrap, the signing algorithm, ff ff for "not encrypted", and ff ff as a filler
//	number     8 bytes: the encrypted sequence number
//	signature  over the header and the body; its size depends on the algorithm
//	body       8 random bytes, the message, and n bytes of padding that each have the value n
//
// The functions frame and unframe add and remove the framing, together with tokenWrap, the first two bytes of the header.
//
// Unlike the newer header, this one has no flag for a subkey (a separate key for signing). accept.go therefore creates no subkey
// for these types of keys.

const (
	tokenWrap = "\x02\x01"

	oldHeaderSize  = 8  // including tokenWrap
	oldNumberSize  = 8  // the encrypted sequence number
	confounderSize = 8  // the random bytes before the message
	usageOldSign   = 23 // Kerberos's "key usage" number for these signatures, which goes into the derived key
)

type oldSigning struct {
	algorithm []byte
	size      int // of the signature
	block     int // messages are padded to a multiple of it
}

var oldSignings = map[int32]oldSigning{
	etypeID.DES3_CBC_SHA1_KD: {algorithm: []byte{4, 0}, size: 20, block: des.BlockSize},
	etypeID.RC4_HMAC:         {algorithm: []byte{0x11, 0}, size: 8, block: 1},
}

func isOld(k types.EncryptionKey) bool {
	_, old := oldSignings[k.KeyType]
	return old
}

func (w *wrapping) wrapOld(message []byte) ([]byte, error) {
	s := oldSignings[w.key.KeyType]
	header := append(append([]byte(tokenWrap), s.algorithm...), 0xff, 0xff, 0xff, 0xff)
	body := make([]byte, confounderSize, confounderSize+len(message)+s.block)
	_, _ = rand.Read(body) // never fails
	body = append(body, message...)
	padding := s.block - len(message)%s.block
	body = append(body, bytes.Repeat([]byte{byte(padding)}, padding)...)
	signature, err := sum(append(bytes.Clone(header), body...), w.key, usageOldSign)
	if err != nil {
		return nil, err
	}
	signature = signature[:s.size]
	number, err := w.encryptSequenceNumber(uint32(w.sequence), w.acceptor, signature)
	if err != nil {
		return nil, err
	}
	w.sequence++
	return frame(tokenWrap, bytes.Join([][]byte{header[len(tokenWrap):], number, signature, body}, nil))
}

// unwrapOld checks the signature of the other side's token, and returns its message. It ignores the sequence number, because an
// authentication has only one such message, and some clients do not number it.
func (w *wrapping) unwrapOld(token []byte) ([]byte, error) {
	s := oldSignings[w.key.KeyType]
	rest, err := unframe(token, tokenWrap)
	if err != nil {
		return nil, err
	}
	const restOfHeader = oldHeaderSize - len(tokenWrap)
	const minPadding = 1
	if len(rest) < restOfHeader+oldNumberSize+s.size+confounderSize+minPadding {
		return nil, errSignature
	}
	header := append([]byte(tokenWrap), rest[:restOfHeader]...)
	signingAlgorithm, encryptionAlgorithm := header[2:4], header[4:6]
	if !bytes.Equal(signingAlgorithm, s.algorithm) {
		return nil, errSignature
	}
	if !bytes.Equal(encryptionAlgorithm, []byte{0xff, 0xff}) {
		return nil, errors.New("a message is encrypted, but no encryption was agreed on")
	}
	rest = rest[restOfHeader+oldNumberSize:]
	signature := rest[:s.size]
	body := rest[s.size:]
	want, err := sum(append(header, body...), w.key, usageOldSign)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare(signature, want[:s.size]) != 1 {
		return nil, errSignature
	}
	message := body[confounderSize:]
	padding := int(message[len(message)-1])
	const maxPadding = des.BlockSize // the larger of the two block sizes; it is accepted for both types of keys
	if padding == 0 || padding > len(message) || padding > maxPadding {
		return nil, errSignature
	}
	return message[:len(message)-padding], nil
}

// encryptSequenceNumber returns the encrypted sequence number of a message. The plain form has the number in four bytes, and
// four bytes that say who sends it: 0xff for the server (the acceptor), and 0 for the client. The encryption depends on the message's
// signature: RC4 derives its key from it, and 3DES uses it as the initialization vector.
func (w *wrapping) encryptSequenceNumber(number uint32, acceptor bool, signature []byte) ([]byte, error) {
	side := byte(0)
	if acceptor {
		side = 0xff
	}
	plain := []byte{0, 0, 0, 0, side, side, side, side}
	switch w.key.KeyType {
	case etypeID.RC4_HMAC:
		binary.BigEndian.PutUint32(plain, number)
		// The RC4 key is derived in two steps: an HMAC of four zero bytes, and then an HMAC of the signature.
		sequenceKey := hmacMD5(w.key.KeyValue, make([]byte, 4))
		encrypter, err := rc4.NewCipher(hmacMD5(sequenceKey, signature))
		if err == nil {
			encrypter.XORKeyStream(plain, plain)
		}
		return plain, err
	}
	binary.LittleEndian.PutUint32(plain, number)
	encrypter, err := des.NewTripleDESCipher(w.key.KeyValue)
	if err == nil {
		cipher.NewCBCEncrypter(encrypter, signature[:des.BlockSize]).CryptBlocks(plain, plain)
	}
	return plain, err
}

func hmacMD5(key, data []byte) []byte {
	h := hmac.New(md5.New, key)
	h.Write(data)
	return h.Sum(nil)
}
