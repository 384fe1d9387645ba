package dialer

import (
	"context"
	"net"

	kgosasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/gracchus-mq/gracchus/security/sasl"
)

// mechanism adapts a SASL mechanism of this program to the interface that the franz-go client (kgo) expects.
type mechanism struct {
	name  string
	begin func(ctx context.Context, host string) (sasl.Client, error)
}

func (m mechanism) Name() string { return m.name }

// Authenticate starts an authentication, and returns the client's first token.
func (m mechanism) Authenticate(ctx context.Context, address string) (kgosasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	client, err := m.begin(ctx, host)
	if err != nil {
		return nil, nil, err
	}
	token, done, err := client.Step(nil)
	return &session{client: client, done: done}, token, err
}

type session struct {
	client sasl.Client
	done   bool // the client has produced its last token
}

// Challenge returns the client's answer to a message of the broker. kgo also calls it with the broker's response to the client's
// last token. sasl.Client has no step for that response, so Challenge ignores it.
func (s *session) Challenge(challenge []byte) (done bool, token []byte, err error) {
	if s.done {
		return true, nil, nil
	}
	token, s.done, err = s.client.Step(challenge)
	return s.done, token, err
}
