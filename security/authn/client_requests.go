package authn

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// RoundTrip sends a request, whose version is set, and returns the response.
type RoundTrip func(kmsg.Request) (kmsg.Response, error)

const maxResponse = 1 << 20

// RoundTripOn returns a function that sends requests on a connection that nobody else uses.
func RoundTripOn(nc net.Conn, clientID string) RoundTrip {
	id := int32(0)
	return func(req kmsg.Request) (kmsg.Response, error) {
		id++
		if err := protocol.WriteRequest(nc, id, clientID, req); err != nil {
			return nil, err
		}
		frame, err := protocol.ReadFrame(nc, maxResponse, nil)
		if err != nil {
			return nil, err
		}
		got, body, err := protocol.ParseResponseHeader(frame, protocol.APIKey(req.Key()), req.GetVersion())
		if err != nil {
			return nil, err
		}
		if got != id {
			return nil, fmt.Errorf("the response has the correlation id %d, not %d", got, id)
		}
		resp := req.ResponseKind()
		resp.SetVersion(req.GetVersion())
		return resp, protocol.DecodeResponse(resp, body)
	}
}

// The versions of SaslHandshake and SaslAuthenticate that Kafka 3.9's brokers send to each other.
const (
	handshakeVersion    = 1
	authenticateVersion = 2
)

// exchange authenticates a connection. lifetime is how long the session is valid. 0 means that it does not end.
func exchange(client sasl.Client, send RoundTrip) (lifetime time.Duration, err error) {
	if err := sendHandshake(client.Mechanism(), send); err != nil {
		return 0, err
	}
	var response []byte
	for {
		token, done, err := client.Step(response)
		if err != nil {
			return 0, err
		}
		if done && token == nil {
			return lifetime, nil
		}
		result, err := sendToken(token, send)
		if err != nil {
			return 0, err
		}
		lifetime = time.Duration(result.SessionLifetimeMillis) * time.Millisecond
		response = bytes.Clone(result.SASLAuthBytes)
		if done {
			return lifetime, nil
		}
	}
}

func sendHandshake(mechanism string, send RoundTrip) error {
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version = handshakeVersion
	handshake.Mechanism = mechanism
	resp, err := send(handshake)
	if err != nil {
		return err
	}
	offer := resp.(*kmsg.SASLHandshakeResponse)
	if offer.ErrorCode == kerr.UnsupportedSaslMechanism.Code {
		slices.Sort(offer.SupportedMechanisms)
		return fmt.Errorf("the other broker does not accept the mechanism %s, only %s: give all brokers the same sasl.enabled.mechanisms",
			mechanism, strings.Join(offer.SupportedMechanisms, ", "))
	}
	return kerr.ErrorForCode(offer.ErrorCode)
}

func sendToken(token []byte, send RoundTrip) (*kmsg.SASLAuthenticateResponse, error) {
	authenticate := kmsg.NewPtrSASLAuthenticateRequest()
	authenticate.Version = authenticateVersion
	authenticate.SASLAuthBytes = token
	resp, err := send(authenticate)
	if err != nil {
		return nil, err
	}
	result := resp.(*kmsg.SASLAuthenticateResponse)
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		if result.ErrorMessage != nil {
			return nil, fmt.Errorf("%w: %s", err, *result.ErrorMessage)
		}
		return nil, err
	}
	return result, nil
}
