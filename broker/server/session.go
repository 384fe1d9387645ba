package server

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// session is the result of a SASL authentication. It does not change, except for reauthBeganAt.
type session struct {
	mechanism string
	identity  sasl.Identity
	// lifetime is what the client is told. It is 0 if the session does not expire, and also if the credential has expired already.
	lifetime      time.Duration
	expiresAt     time.Time // zero if the session does not expire
	reauthBeganAt time.Time // when the client last began to re-authenticate, zero if it never did
}

// ByToken reports whether the client has authenticated by delegation token.
func (r *Request) ByToken() bool {
	return r.conn.peer.session != nil && r.conn.peer.session.identity.ByToken
}

// setExpiry lets the session expire with its credential, or after longest, whichever comes first. A longest of 0 means no limit.
func (s *session) setExpiry(longest time.Duration, now time.Time) {
	if longest <= 0 && s.identity.Expires.IsZero() {
		return
	}
	s.lifetime = longest
	if !s.identity.Expires.IsZero() {
		left := max(s.identity.Expires.Sub(now), 0)
		if longest <= 0 || left < longest {
			s.lifetime = left
		}
	}
	s.expiresAt = now.Add(s.lifetime)
}

// sessionStep says what to do about a request of a client that is authenticated.
type sessionStep int8

const (
	serveRequest   sessionStep = iota
	reauthenticate             // the request begins a re-authentication on the open connection
	sessionEnded               // the connection is closed
)

// minReauthInterval is the shortest time between two re-authentications on one connection.
const minReauthInterval = time.Second

// hasExpiry reports whether the session ever expires. It returns false if s is nil.
func (s *session) hasExpiry() bool { return s != nil && !s.expiresAt.IsZero() }

// classifyRequest decides about a request in a session that has an expiry, and records the start of a re-authentication. A
// SaslHandshake within minReauthInterval of the last one starts none. It is served like any other request, and its handler responds
// with an error.
func (s *session) classifyRequest(key protocol.APIKey, now time.Time) sessionStep {
	mayReauthenticate := s.reauthBeganAt.IsZero() || now.Sub(s.reauthBeganAt) >= minReauthInterval
	switch {
	case key == protocol.SaslHandshake && mayReauthenticate:
		s.reauthBeganAt = now
		return reauthenticate
	case now.After(s.expiresAt):
		return sessionEnded
	}
	return serveRequest
}
