package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// This file has the client's side of the SASL mechanism GSSAPI (RFC 4752). The client sends its Kerberos ticket, with a proof that it
// knows the ticket's key. The server answers with a signed offer of "security layers", which could sign or encrypt all later
// messages. The client answers with its signed choice. That is always noLayer, which leaves later messages as they are.

type initiator struct {
	first []byte // the first token, with the ticket
	wrapping
	step int
}

// newInitiator makes the first token for a ticket. Like Java, it does not ask for mutual authentication: the signature of
// the server's offer already proves that the server has the key.
func newInitiator(client principal, t ticket) (*initiator, error) {
	proof, err := types.NewAuthenticator(client.Realm, client.wire(nametype.KRB_NT_PRINCIPAL))
	if err != nil {
		return nil, err
	}
	// In GSS-API, the checksum field is no real checksum, but carries options (RFC 4121, section 4.1.1). Bytes 0-3 have the length of
	// the channel bindings, which is 16. Bytes 4-19 have the bindings, which are unused and zero. Bytes 20-23 have the flags.
	options := make([]byte, 24)
	binary.LittleEndian.PutUint32(options, 16)
	binary.LittleEndian.PutUint32(options[20:], gssapi.ContextFlagReplay|gssapi.ContextFlagSequence|gssapi.ContextFlagInteg)
	proof.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: options}
	// The subkey is a new key for the signatures of this exchange.
	if proof.SubKey, err = newKey(t.key); err != nil {
		return nil, err
	}
	request, err := messages.NewAPReq(t.Ticket, t.key, proof)
	if err != nil {
		return nil, err
	}
	message, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	first, err := frame(tokenAPReq, message)
	return &initiator{first: first, wrapping: wrapping{key: proof.SubKey, sequence: uint64(proof.SeqNumber)}}, err
}

func (*initiator) Mechanism() string { return Mechanism }

func (i *initiator) Step(response []byte) (token []byte, done bool, err error) {
	i.step++
	switch i.step {
	case 1:
		return i.first, false, nil
	case 2:
		if len(response) == 0 {
			return nil, false, errors.New("the server has not responded to the Kerberos ticket: it does not use Kerberos")
		}
		offered, err := i.unwrap(response)
		if err != nil {
			return nil, false, fmt.Errorf("the server's response to the Kerberos ticket: %w", err)
		}
		// The offer and the choice have four bytes: a bit mask of layers, and the largest message size, which is 0 without a layer.
		if len(offered) < 4 || offered[0]&noLayer == 0 {
			return nil, false, errors.New("the server wants to sign or encrypt all messages, which is not supported")
		}
		token, err = i.wrap([]byte{noLayer, 0, 0, 0})
		return token, true, err
	}
	return nil, false, errors.New("the GSSAPI exchange is over")
}
