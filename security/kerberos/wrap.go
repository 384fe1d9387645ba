package kerberos

import (
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// wrapping signs messages once both sides share a key, and checks those of the other side (RFC 4121,
// section 4.2.6.2). It does not encrypt: the mechanism is used only for authentication. The RFC calls the server the acceptor,
// and the client the initiator.
//
// A signed message, or token, consists of a header, the message and the signature. The signature covers the message followed by
// the header, in which the bytes 4 to 7 count as 0. The bytes of the header are:
//
//	0, 1     the token id, 05 04
//	2        the flags
//	3        a filler, ff
//	4, 5     the size of the signature
//	6, 7     the rotation count: by how many bytes the sender has rotated all that follows the header to the right
//	8 to 15  the sequence number
type wrapping struct {
	key            types.EncryptionKey
	acceptor       bool // this is the server's side
	acceptorSubkey bool // the server has chosen the key
	sequence       uint64
}

const (
	wrapHeader = 16

	flagAcceptor       = 1 << 0
	flagSealed         = 1 << 1 // the message is encrypted
	flagAcceptorSubkey = 1 << 2
)

// side returns the flags and the key usage of messages from one side.
func (w *wrapping) side(acceptor bool) (flags byte, usage uint32) {
	usage = keyusage.GSSAPI_INITIATOR_SEAL
	if acceptor {
		flags = flagAcceptor
		usage = keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	if w.acceptorSubkey {
		flags |= flagAcceptorSubkey
	}
	return flags, usage
}

func (w *wrapping) wrap(message []byte) ([]byte, error) {
	if isOld(w.key) {
		return w.wrapOld(message)
	}
	flags, usage := w.side(w.acceptor)
	header := binary.BigEndian.AppendUint64([]byte{5, 4, flags, 0xff, 0, 0, 0, 0}, w.sequence)
	w.sequence++
	signature, err := sum(slices.Concat(message, header), w.key, usage)
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint16(header[4:], uint16(len(signature)))
	return append(append(header, message...), signature...), nil
}

var errSignature = errors.New("a signed message is malformed, or its signature is wrong")

// unwrap checks a token of the other side, and returns its message. It does not look at the sequence number, because each side
// sends only one token, and some clients do not number it.
func (w *wrapping) unwrap(token []byte) ([]byte, error) {
	if isOld(w.key) {
		return w.unwrapOld(token)
	}
	flags, usage := w.side(!w.acceptor)
	if len(token) < wrapHeader || token[0] != 5 || token[1] != 4 || token[3] != 0xff {
		return nil, errSignature
	}
	if token[2]&flagSealed != 0 {
		return nil, errors.New("a message is encrypted, but no encryption was agreed on")
	}
	header := append([]byte(nil), token[:wrapHeader]...)
	body := token[wrapHeader:]
	size := int(binary.BigEndian.Uint16(header[4:]))
	rotated := int(binary.BigEndian.Uint16(header[6:]))
	if token[2] != flags || size == 0 || size > len(body) {
		return nil, errSignature
	}
	rotated %= len(body)
	body = slices.Concat(body[rotated:], body[:rotated]) // undoes the rotation
	message := body[:len(body)-size]
	signature := body[len(body)-size:]
	clear(header[4:8]) // the size and the rotation count are not signed
	want, err := sum(slices.Concat(message, header), w.key, usage)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare(signature, want) != 1 {
		return nil, errSignature
	}
	return message, nil
}
