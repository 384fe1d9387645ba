// Package sasl authenticates clients of the broker, and the broker as a client of other brokers and
// of ZooKeeper. Each mechanism implements [Server], [Client] or both. They exchange opaque tokens.
// The connection that carries the tokens is the caller's.
package sasl

import (
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Server is the broker's side of one authentication. One goroutine uses it.
type Server interface {
	// Step takes the next token of the client and returns the response to it. done is true when the
	// client is authenticated. A nil response then means that the mechanism has no last token. This matters
	// for old clients that exchange bare tokens instead of SaslAuthenticate requests: they get no packet for
	// a nil response, but an empty packet for an empty response.
	//
	// An error ends the authentication. If the error is an *AuthError, the client gets its Message.
	Step(token []byte) (response []byte, done bool, err error)
	// Identity returns who the client is. It is valid after Step has returned done.
	Identity() Identity
}

// Identity is an authenticated client.
type Identity struct {
	Principal protocol.Principal
	Expires   time.Time // when the client's credential ends; zero if it does not
	ByToken   bool      // the client used a delegation token
}

// Client is the client's side of one authentication. One goroutine uses it.
type Client interface {
	// Mechanism returns the name of the mechanism, such as "SCRAM-SHA-512".
	Mechanism() string
	// Step takes the server's last response, which is nil at first, and returns the next token. done is
	// true when the client expects no further response. A nil token is then not sent.
	Step(response []byte) (token []byte, done bool, err error)
}

// AuthError is a failed authentication.
type AuthError struct {
	Message string // for the client, so it has no secrets; "" for Kafka's general message
	User    string // the name that the client has given, for the log; "" if it is not known
	Cause   error  // for the log; it has no secrets either
}

// Error returns the reason for the log.
func (e *AuthError) Error() string {
	switch {
	case e.Cause == nil:
		return e.Message
	case e.Message == "":
		return e.Cause.Error()
	}
	return e.Message + ": " + e.Cause.Error()
}

func (e *AuthError) Unwrap() error { return e.Cause }

// ErrInvalidCredentials is a wrong name, password or proof. The client is not told which.
var ErrInvalidCredentials = errors.New("invalid credentials")

// ErrTryAgain is a failed authentication that may succeed if the client tries again, such as a Kerberos
// ticket that is not valid yet. The connection is closed without a response, because clients do not
// try again after a refusal.
var ErrTryAgain = errors.New("try again")
