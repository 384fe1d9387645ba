package scram

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// ServerConfig has what a server needs to authenticate a client.
type ServerConfig struct {
	Mechanism Mechanism
	Users     *Users
	// Token looks up a delegation token by its id, and does not find expired tokens. If Token is nil, there are no tokens.
	Token func(m Mechanism, id string) (Token, bool)
}

// Token is a delegation token, with which its owner authenticates.
type Token struct {
	Credential Credential
	Owner      protocol.Principal
	Expires    time.Time
}

// tokenAuth is the name of an extension. Clients that authenticate by delegation token send it with the value "true".
const tokenAuth = "tokenauth"

// server is the server's side of one exchange. The type client describes its four messages.
type server struct {
	cfg         ServerConfig
	nonce       func() string // randomText, except in tests
	step        int
	user        string
	credential  Credential // the user's, or a made-up one if refusal is set
	refusal     error      // why this exchange fails, whatever the client proves; nil if it does not
	identity    sasl.Identity
	challenge   serverFirst
	clientNonce int    // the length of the client's part of the nonce
	signed      string // the first two messages
}

// NewServer returns the server's side of one authentication.
func NewServer(cfg ServerConfig) sasl.Server { return &server{cfg: cfg, nonce: randomText} }

func (s *server) Identity() sasl.Identity { return s.identity }

func (s *server) Step(token []byte) (response []byte, done bool, err error) {
	s.step++
	switch s.step {
	case 1:
		response, err = s.first(token)
		return response, false, err
	case 2:
		response, err = s.final(token)
		return response, err == nil, err
	}
	return nil, false, errors.New("the SCRAM client goes on after the last message")
}

func (s *server) first(token []byte) ([]byte, error) {
	m, err := parseClientFirst(token)
	if err != nil {
		return nil, err
	}
	if m.authzid != "" && m.authzid != m.user {
		const message = "Authentication failed: Client requested an authorization id that is different from username"
		return nil, &sasl.AuthError{User: m.user, Message: message}
	}
	s.user = m.user
	var known bool
	byToken := strings.EqualFold(m.extensions[tokenAuth], "true")
	if byToken {
		known = s.findToken(m.user)
	} else {
		s.credential, known = s.cfg.Users.find(s.cfg.Mechanism, m.user)
		s.identity = sasl.Identity{Principal: protocol.User(m.user)}
	}
	// A refusal is only recorded here, and reported after the final message. An earlier error would reveal whether the user exists.
	switch n := s.credential.Iterations; {
	case !known && byToken:
		s.refusal = fmt.Errorf("%w: there is no such delegation token, or it has expired", sasl.ErrInvalidCredentials)
	case !known:
		s.refusal = fmt.Errorf("%w: there is no user of this name with a password for %s", sasl.ErrInvalidCredentials, s.cfg.Mechanism)
	case n < MinIterations:
		s.refusal = fmt.Errorf("the stored password has %d iterations, and at least %d are needed: set it again", n, MinIterations)
		// The challenge must look like that for an unknown user.
		s.credential = s.cfg.Users.fakeCredential(s.cfg.Mechanism, m.user)
	}
	s.clientNonce = len(m.nonce)
	s.challenge = serverFirst{nonce: m.nonce + s.nonce(), salt: s.credential.Salt, iterations: s.credential.Iterations}
	response := s.challenge.encode()
	s.signed = m.bare + "," + response
	return []byte(response), nil
}

// findToken sets credential and identity to those of a delegation token. For an unknown id it sets a made-up credential.
func (s *server) findToken(id string) (known bool) {
	if s.cfg.Token != nil {
		if t, found := s.cfg.Token(s.cfg.Mechanism, id); found {
			s.credential = t.Credential
			s.identity = sasl.Identity{Principal: t.Owner, Expires: t.Expires, ByToken: true}
			return true
		}
	}
	s.credential = s.cfg.Users.fakeCredential(s.cfg.Mechanism, id)
	return false
}

// isNonce reports whether a final message has the nonce of this exchange. librdkafka repeats the client's part in front of
// that nonce, and Kafka allows this.
func (s *server) isNonce(nonce string) bool {
	clientPart := s.challenge.nonce[:s.clientNonce]
	if len(nonce) == len(clientPart)+len(s.challenge.nonce) {
		nonce = strings.TrimPrefix(nonce, clientPart)
	}
	return subtle.ConstantTimeCompare([]byte(nonce), []byte(s.challenge.nonce)) == 1
}

// final checks the client's proof, and returns the server's signature.
func (s *server) final(token []byte) ([]byte, error) {
	m, err := parseClientFinal(token)
	if err != nil {
		return nil, err
	}
	mechanism := s.cfg.Mechanism
	signed := s.signed + "," + m.withoutProof
	switch {
	case !s.isNonce(m.nonce):
		err = fmt.Errorf("%w: the final message belongs to another exchange", sasl.ErrInvalidCredentials)
	case len(m.proof) != mechanism.size():
		err = fmt.Errorf("%w: the proof has a wrong length", sasl.ErrInvalidCredentials)
	default:
		// The proof is the client's key xor the HMAC of the messages, so a second xor recovers the key. The server has stored
		// only the hash of that key. The proof is checked even after a refusal, so an unknown user causes the same work.
		clientKey := xor(m.proof, mechanism.hmac(s.credential.StoredKey, signed))
		if subtle.ConstantTimeCompare(mechanism.hash(clientKey), s.credential.StoredKey) == 0 {
			err = fmt.Errorf("%w: the password is wrong", sasl.ErrInvalidCredentials)
		}
		if s.refusal != nil { // the refusal from the first message counts, whatever the proof says
			err = s.refusal
		}
	}
	if err != nil {
		return nil, &sasl.AuthError{User: s.user, Cause: err}
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(mechanism.hmac(s.credential.ServerKey, signed))), nil
}
