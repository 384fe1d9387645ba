package kerberos

import (
	"encoding/asn1"
	"errors"
	"time"

	"github.com/jcmturner/gokrb5/v8/types"
)

// SASL carries Kerberos messages in the "tokens" of GSS-API, a generic interface to security mechanisms. A token that begins
// an authentication is an ASN.1 value with the application tag 0. It contains the identifier of the mechanism, two bytes for the
// kind of token, and the message. The later, signed tokens have another format (see wrapping).

// oid identifies Kerberos 5 among the mechanisms of GSS-API.
var oid = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}

// The kinds of tokens that begin an authentication (RFC 4121, section 4.1).
const (
	tokenAPReq = "\x01\x00" // AP-REQ: the client's ticket and its authenticator
	tokenAPRep = "\x02\x00" // AP-REP: the server's proof that it could read them
)

// frame returns a token of the given kind with a message (RFC 2743, section 3.1).
func frame(kind string, message []byte) ([]byte, error) {
	mechanism, err := asn1.Marshal(oid)
	if err != nil {
		return nil, err
	}
	body := append(append(mechanism, kind...), message...)
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, Tag: 0, IsCompound: true, Bytes: body})
}

// unframe returns the message of a token that must be of the given kind.
func unframe(token []byte, kind string) ([]byte, error) {
	var outer asn1.RawValue
	rest, err := asn1.Unmarshal(token, &outer)
	isGSSAPI := outer.Class == asn1.ClassApplication && outer.Tag == 0 && outer.IsCompound
	if err != nil || len(rest) > 0 || !isGSSAPI {
		return nil, errors.New("this is no token of GSS-API")
	}
	var mechanism asn1.ObjectIdentifier
	message, err := asn1.Unmarshal(outer.Bytes, &mechanism)
	if err != nil || !mechanism.Equal(oid) {
		return nil, errors.New("the token is not of Kerberos 5")
	}
	if len(message) < 2 || string(message[:2]) != kind {
		return nil, errors.New("the token is of another kind than expected")
	}
	return message[2:], nil
}

// apRep is the message AP-REP (RFC 4120, section 5.5.2).
type apRep struct {
	Version   int                 `asn1:"explicit,tag:0"`
	Type      int                 `asn1:"explicit,tag:1"`
	Encrypted types.EncryptedData `asn1:"explicit,tag:2"`
}

// encAPRepPart is the encrypted part of AP-REP.
type encAPRepPart struct {
	Time         time.Time           `asn1:"generalized,explicit,tag:0"` // this and Microseconds repeat the client's authenticator
	Microseconds int                 `asn1:"explicit,tag:1"`
	Subkey       types.EncryptionKey `asn1:"optional,explicit,tag:2"` // a key that the server has chosen for later messages
	Sequence     int64               `asn1:"explicit,tag:3"`          // the number of the server's first signed message
}
