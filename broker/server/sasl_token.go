package server

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// After a client has chosen its SASL mechanism, it sends tokens until the mechanism (a.server) accepts or refuses it. This file handles
// them, without I/O: the returned authStep says what to send. a.previous is the old session of a client that re-authenticates.

// authenticate handles a request after SaslHandshake version 1. It must be a SaslAuthenticate request with the next token.
func (a *authenticator) authenticate(h protocol.RequestHeader, body []byte, now time.Time) authStep {
	if h.Key != protocol.SaslAuthenticate {
		step := failAuth("the client sends %s before it is authenticated", h.Key)
		step.request = h
		step.response = illegalState(h)
		return step
	}
	req, err := protocol.DecodeRequest(h, body)
	if err != nil {
		return failAuth("%w", err)
	}
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.Version = h.Version
	resp.ErrorMessage = new(string) // after a success the message is empty, not null
	step := authStep{request: h, response: resp}
	challenge, s, err := a.token(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, now)
	if err != nil {
		message := a.messageOf(err)
		resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
		resp.ErrorMessage = &message
		step.failed = failureOf(err)
		if errors.Is(err, sasl.ErrTryAgain) {
			// The failure may be temporary. A client gives up after an error response, but tries again if the connection just closes.
			step.response = nil
		}
		return step
	}
	resp.SASLAuthBytes = challenge
	if s != nil {
		step.session = s
		resp.SessionLifetimeMillis = s.lifetime.Milliseconds()
	}
	return step
}

// illegalState returns the error response to a request that comes instead of a token. Not all responses have a top-level error
// code. The result is nil unless the request is ApiVersions or SaslHandshake, in a version that this broker knows.
func illegalState(h protocol.RequestHeader) kmsg.Response {
	switch {
	case h.Key == protocol.ApiVersions && h.Version <= 4:
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.Version = h.Version
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return resp
	case h.Key == protocol.SaslHandshake && h.Version <= 1:
		resp := kmsg.NewPtrSASLHandshakeResponse()
		resp.Version = h.Version
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return resp
	}
	return nil
}

// rawToken handles a token that is a packet of its own, without a SaslAuthenticate request around it. A client that sends
// such tokens is not told why authentication fails.
func (a *authenticator) rawToken(token []byte, now time.Time) authStep {
	challenge, s, err := a.token(token, now)
	if err != nil {
		return authStep{failed: failureOf(err)}
	}
	return authStep{token: challenge, session: s}
}

// token gives a token to the mechanism. challenge is the mechanism's reply for the client. s is nil until the client is
// authenticated.
func (a *authenticator) token(token []byte, now time.Time) (challenge []byte, s *session, err error) {
	challenge, done, err := a.server.Step(bytes.Clone(token)) // a copy, because the packet's memory is reused
	if err != nil {
		return challenge, nil, err
	}
	if !done {
		return challenge, nil, nil
	}
	s = &session{mechanism: a.mechanism, identity: a.server.Identity()}
	if a.previous != nil {
		s.reauthBeganAt = a.previous.reauthBeganAt
		was := a.previous.identity.Principal
		is := s.identity.Principal
		if was != is {
			return nil, nil, &sasl.AuthError{
				Message: fmt.Sprintf("Cannot change principals during re-authentication from %s.%s: %s.%s",
					was.Type, was.Name, is.Type, is.Name),
				User: is.Name,
			}
		}
	}
	s.setExpiry(a.mechanisms.MaxSession(a.mechanism), now)
	return challenge, s, nil
}

// messageOf returns what the client is told about a failure.
func (a *authenticator) messageOf(err error) string {
	if failed, ok := errors.AsType[*sasl.AuthError](err); ok && failed.Message != "" {
		return failed.Message
	}
	during := "authentication"
	if a.previous != nil {
		during = "re-authentication"
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", during, a.mechanism)
}

func failureOf(err error) *authFailure {
	f := &authFailure{reason: err}
	if failed, ok := errors.AsType[*sasl.AuthError](err); ok {
		f.user = failed.User
	}
	return f
}
