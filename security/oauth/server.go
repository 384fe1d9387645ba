package oauth

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// Validator checks the tokens of clients. It is safe for concurrent use.
type Validator interface {
	// Validate returns who owns a token, and when the token expires. The caller does not log the error. It could do so only when
	// authentication fails, and many clients disconnect before that, as soon as they have read the refusal.
	Validate(token string) (user string, expires time.Time, err error)
}

// server is the server's side of SASL/OAUTHBEARER (RFC 7628). The client sends one message with its token. If the token is valid,
// the exchange is done. Otherwise the server responds with the reason, the client acknowledges that with a single separator
// byte, and only then does the authentication fail.
type server struct {
	validator Validator
	refused   *sasl.AuthError
	identity  sasl.Identity
}

// NewServer returns the server's side of one authentication.
func NewServer(v Validator) sasl.Server { return &server{validator: v} }

func (s *server) Identity() sasl.Identity { return s.identity }

func (s *server) Step(message []byte) (response []byte, done bool, err error) {
	if s.refused != nil {
		if string(message) == separator {
			return nil, false, s.refused
		}
		return nil, false, &sasl.AuthError{Cause: s.refused} // the client has sent something else, and is not told the reason again
	}
	if s.identity != (sasl.Identity{}) {
		return nil, false, errors.New("the OAUTHBEARER client goes on after the last message")
	}
	m, err := parseInitial(message)
	if err != nil {
		return nil, false, err
	}
	user, expires, err := s.validator.Validate(m.token)
	if err != nil {
		s.refused = &sasl.AuthError{Message: refusal(err)}
		return []byte(s.refused.Message), false, nil
	}
	if m.authzid != "" && m.authzid != user { // the authorization id names the user as whom the client wants to act
		text := fmt.Sprintf("Authentication failed: Client requested an authorization id (%s) "+
			"that is different from the token's principal name (%s)", m.authzid, user)
		return nil, false, &sasl.AuthError{User: user, Message: text}
	}
	s.identity = sasl.Identity{Principal: protocol.User(user), Expires: expires}
	return []byte{}, true, nil
}
