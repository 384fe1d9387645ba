package server

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// SASLMechanisms are the SASL mechanisms of a listener.
type SASLMechanisms interface {
	// Mechanisms returns their names, and Begin begins authentication with one of them.
	Mechanisms() []string
	Begin(mechanism string) (sasl.Server, error)
	// MaxSession returns how long a session of a mechanism is valid at most. 0 means no limit.
	MaxSession(mechanism string) time.Duration
	// MaxPacket returns the size of the largest packet that is read before the client is authenticated.
	MaxPacket() int
}

// authenticator is the SASL state machine of one connection. It gets the packets of the client one by one and
// decides what to do. It has no clock and does no I/O.
type authenticator struct {
	mechanisms SASLMechanisms
	previous   *session // the old session of a client that re-authenticates, otherwise nil
	state      authState
	mechanism  string
	server     sasl.Server
}

type authState int8

const (
	expectsFirstPacket  authState = iota // no packet has come
	expectsRequest                       // ApiVersions has come, but has not succeeded; ApiVersions or SaslHandshake can follow
	expectsHandshake                     // an ApiVersions response without an error was sent
	expectsToken                         // after SaslHandshake version 0, the client sends bare tokens
	expectsAuthenticate                  // after SaslHandshake version 1, the client sends the tokens in SaslAuthenticate requests
	mechanismChanged                     // a client has asked to re-authenticate with another mechanism; its next packet fails
)

// gssapi is the name of the Kerberos mechanism. Clients before Kafka 0.10 send no SaslHandshake, and begin with their
// first GSSAPI token.
const gssapi = "GSSAPI"

// authStep says what to do about a packet.
type authStep struct {
	versions bool                   // the packet is an ApiVersions request: pass it to its handler
	request  protocol.RequestHeader // the header of the request that the response belongs to
	response kmsg.Response          // nil if there is none
	token    []byte                 // a packet to send, nil if there is none
	session  *session               // if not nil, the client is authenticated after the response
	failed   *authFailure           // if not nil, the connection is closed after the response
}

// authFailure has what the log says about a failed authentication.
type authFailure struct {
	user   string // "" if it is not known
	reason error
}

func failAuth(format string, args ...any) authStep {
	return authStep{failed: &authFailure{reason: fmt.Errorf(format, args...)}}
}

// packet handles the next packet of the client.
func (a *authenticator) packet(packet []byte, now time.Time) authStep {
	switch a.state {
	case expectsToken:
		return a.rawToken(packet, now)
	case mechanismChanged:
		return failAuth("a client that has authenticated with %s cannot change to another mechanism", a.previous.mechanism)
	}
	h, body, err := protocol.ParseRequestHeader(packet)
	if err != nil {
		// The packet is not a request. That is an error, unless it is the first GSSAPI token of a client that sends no handshake.
		mayBeGSSAPIToken := a.state == expectsFirstPacket && slices.Contains(a.mechanisms.Mechanisms(), gssapi)
		if !mayBeGSSAPIToken {
			return failAuth("this is no request, so the client probably does not use SASL: %w", err)
		}
		if err := a.begin(gssapi); err != nil {
			return failAuth("%w", err)
		}
		a.state = expectsToken
		return a.rawToken(packet, now)
	}
	switch {
	case a.state == expectsAuthenticate:
		return a.authenticate(h, body, now)
	case h.Key == protocol.SaslHandshake:
		return a.handshake(h, body)
	case h.Key == protocol.ApiVersions && a.state != expectsHandshake: // allowed until one such request has succeeded
		a.state = expectsRequest
		return authStep{versions: true}
	}
	return failAuth("the client sends %s before it is authenticated: it probably does not use SASL", h.Key)
}

// noteVersionsResponse is called with the response to an ApiVersions request. After a success, only SaslHandshake may follow.
func (a *authenticator) noteVersionsResponse(response kmsg.Response) {
	if r, ok := response.(*kmsg.ApiVersionsResponse); ok && r.ErrorCode == 0 {
		a.state = expectsHandshake
	}
}

func (a *authenticator) begin(mechanism string) (err error) {
	a.mechanism = mechanism
	a.server, err = a.mechanisms.Begin(mechanism)
	return err
}

// handshake handles a SaslHandshake request, in which the client chooses its mechanism.
func (a *authenticator) handshake(h protocol.RequestHeader, body []byte) authStep {
	req, err := protocol.DecodeRequest(h, body)
	if err != nil {
		return failAuth("%w", err)
	}
	mechanism := req.(*kmsg.SASLHandshakeRequest).Mechanism
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.Version = h.Version
	resp.SupportedMechanisms = a.mechanisms.Mechanisms()
	step := authStep{request: h, response: resp}
	switch {
	case !slices.Contains(resp.SupportedMechanisms, mechanism):
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		a.mechanism = mechanism // for the log line about the failure
		step.failed = &authFailure{reason: fmt.Errorf("the listener does not accept this mechanism, only %s", resp.SupportedMechanisms)}
		if a.previous != nil {
			step.response = nil // like Kafka, close the connection of a re-authenticating client without a response
		}
		return step
	case a.previous != nil && mechanism != a.previous.mechanism:
		a.state = mechanismChanged // the handshake itself succeeds, and the next packet gets the failure
		return step
	}
	if err := a.begin(mechanism); err != nil {
		return failAuth("%w", err)
	}
	if h.Version == 0 {
		a.state = expectsToken
	} else {
		a.state = expectsAuthenticate
	}
	return step
}
