package kerberos

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// This file is the server's side of SASL GSSAPI. The exchange is:
//
//  1. The client sends its Kerberos ticket.
//  2. If the client wants to authenticate the server too, the server sends a proof (the AP-REP), and the client an empty token.
//  3. The server offers its security layers, and the client chooses one. Both messages are signed ("wrapped").

type server struct {
	account *Account

	accepted *accepted // nil until the client's ticket is accepted
	offered  bool
	identity sasl.Identity
}

// noLayer is the SASL security layer that neither signs nor encrypts later messages. Kafka uses no other, and leaves signing
// and encryption to TLS.
const noLayer = 1

// offer tells the client which security layers the server supports: only noLayer. The other three bytes are the largest
// size of a message, with the value that Java's server sends.
var offer = []byte{noLayer, 1, 0, 0}

func (s *server) Step(token []byte) (response []byte, done bool, err error) {
	switch {
	case s.accepted == nil:
		response, err = s.takeTicket(token)
	case !s.offered:
		response, err = s.takeAcknowledgement(token)
	default:
		err = s.finish(token)
		done = err == nil
	}
	return response, done, err
}

func (s *server) takeTicket(token []byte) (response []byte, err error) {
	s.accepted, err = s.account.accept(token, time.Now())
	if err != nil {
		return nil, err
	}
	if s.accepted.response != nil {
		return s.accepted.response, nil
	}
	return s.makeOffer()
}

func (s *server) takeAcknowledgement(token []byte) (response []byte, err error) {
	if len(token) > 0 {
		return nil, refuse("the client has responded to the AP-REP with more than an empty token")
	}
	return s.makeOffer()
}

func (s *server) makeOffer() ([]byte, error) {
	s.offered = true
	return s.accepted.wrap(offer)
}

// finish checks the layer that the client has chosen. The token may also name a user as whom the client wants to act. Like
// Kafka, the server ignores that name.
func (s *server) finish(token []byte) error {
	choice, err := s.accepted.unwrap(token)
	if err != nil {
		return refuse("%w", err)
	}
	if len(choice) < len(offer) || choice[0] != noLayer { // the choice begins with the same fields as the offer
		return refuse("the client wants to sign or encrypt all messages, which was not offered")
	}
	short, err := s.account.rules.shortName(s.accepted.client)
	if err != nil {
		return err
	}
	s.identity.Principal = protocol.User(short)
	return nil
}

func (s *server) Identity() sasl.Identity { return s.identity }
