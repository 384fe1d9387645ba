package oauth

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/security/sasl"
)

type client struct {
	token   Token
	sent    bool
	refused error
}

// NewClient returns the client's side of one authentication.
func NewClient(t Token) sasl.Client { return &client{token: t} }

func (c *client) Mechanism() string { return Mechanism }

// Step takes the server's last message, and returns the next message for the server. The first step sends the token. An empty
// response accepts it. Any other response describes a refusal: the client acknowledges that with a single separator byte
// (RFC 7628), and returns the error in the next step.
func (c *client) Step(response []byte) (token []byte, done bool, err error) {
	switch {
	case !c.sent:
		c.sent = true
		return initial{token: c.token.Text, extensions: c.token.Extensions}.encode(), false, nil
	case c.refused != nil:
		return nil, false, c.refused
	case len(response) == 0:
		return nil, true, nil
	}
	const (
		maxQuoted        = 200
		maxResponseBytes = 1 << 16
	)
	c.refused = fmt.Errorf("the server does not accept the token: %.*q", maxQuoted, response)
	if len(response) > maxResponseBytes {
		return nil, false, errors.New("the server's response to the token is too long")
	}
	return []byte(separator), false, nil // acknowledges the refusal, after which the server ends the exchange
}
