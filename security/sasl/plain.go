package sasl

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Plain is the mechanism of RFC 4616: the client sends its password.
const Plain = "PLAIN"

type plainServer struct {
	password func(user string) (password string, ok bool)
	identity Identity
}

// NewPlainServer returns the broker's side of PLAIN. password returns the password of a user.
func NewPlainServer(password func(user string) (string, bool)) Server {
	return &plainServer{password: password}
}

func (s *plainServer) Step(token []byte) (response []byte, done bool, err error) {
	// The token has three parts, separated by NUL bytes. Splitting into at most four is enough to notice that there are too many.
	parts := strings.SplitN(string(token), "\x00", 4)
	if len(parts) != 3 {
		return nil, false, &AuthError{Message: fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts))}
	}
	authorizationID := parts[0] // the user as whom the client wants to act; usually empty
	user := parts[1]
	password := parts[2]
	failed := func(why string) (response []byte, done bool, err error) {
		return nil, false, &AuthError{Message: "Authentication failed: " + why, User: user}
	}
	if user == "" {
		return failed("username not specified")
	}
	if password == "" {
		return failed("password not specified")
	}
	want, known := s.password(user)
	if !same(password, want) || !known { // in this order, so that an unknown user takes as long as a wrong password
		return failed("Invalid username or password")
	}
	if authorizationID != "" && authorizationID != user {
		return failed("Client requested an authorization id that is different from username")
	}
	s.identity = Identity{Principal: protocol.User(user)}
	return []byte{}, true, nil
}

func (s *plainServer) Identity() Identity { return s.identity }

// same compares two secrets. It compares their hashes, so that the comparison takes the same time for any content and length.
func same(given, want string) bool {
	a := sha256.Sum256([]byte(given))
	b := sha256.Sum256([]byte(want))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

type plainClient struct{ user, password string }

// NewPlainClient returns the client's side of PLAIN.
func NewPlainClient(user, password string) Client { return plainClient{user, password} }

func (c plainClient) Mechanism() string { return Plain }

func (c plainClient) Step([]byte) (token []byte, done bool, err error) {
	return []byte("\x00" + c.user + "\x00" + c.password), true, nil
}
