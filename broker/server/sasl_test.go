package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// fakeMechanisms has PLAIN, and WORDS, whose clients say "I am", get "who" and say a name.
type fakeMechanisms struct {
	names      []string
	maxSession time.Duration
	expires    time.Time
}

func (f fakeMechanisms) Mechanisms() []string            { return f.names }
func (f fakeMechanisms) MaxSession(string) time.Duration { return f.maxSession }
func (f fakeMechanisms) MaxPacket() int                  { return 20_000 }

func (f fakeMechanisms) Begin(mechanism string) (sasl.Server, error) {
	switch mechanism {
	case "PLAIN":
		return sasl.NewPlainServer(func(user string) (string, bool) { return user + "1", true }), nil
	case "BROKEN":
		return nil, errors.New("no key")
	}
	return &wordsServer{expires: f.expires}, nil
}

type wordsServer struct {
	asked    bool
	expires  time.Time
	identity sasl.Identity
}

func (s *wordsServer) Step(token []byte) ([]byte, bool, error) {
	switch {
	case !s.asked && string(token) == "I am":
		s.asked = true
		return []byte("who"), false, nil
	case string(token) == "too early":
		return nil, false, fmt.Errorf("%w: the ticket is not valid yet", sasl.ErrTryAgain)
	case !s.asked || len(token) == 0:
		return nil, false, sasl.ErrInvalidCredentials
	}
	s.identity = sasl.Identity{Principal: protocol.User(string(token)), Expires: s.expires}
	return nil, true, nil
}

func (s *wordsServer) Identity() sasl.Identity { return s.identity }

// authRequest encodes a request without its size.
func authRequest(version int16, req kmsg.Request) []byte {
	req.SetVersion(version)
	return protocoltest.Request(7, "c", req)[4:]
}

func shakeHands(version int16, mechanism string) []byte {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Mechanism = mechanism
	return authRequest(version, req)
}

func authenticate(version int16, token string) []byte {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SASLAuthBytes = []byte(token)
	return authRequest(version, req)
}

func askVersions(version int16) []byte { return authRequest(version, kmsg.NewPtrApiVersionsRequest()) }

// describe returns a step in one line.
func (s authStep) describe() string {
	var words []string
	say := func(format string, args ...any) { words = append(words, fmt.Sprintf(format, args...)) }
	if s.versions {
		say("versions")
	}
	switch r := s.response.(type) {
	case *kmsg.SASLHandshakeResponse:
		say("handshake %d %s", r.ErrorCode, strings.Join(r.SupportedMechanisms, ","))
	case *kmsg.SASLAuthenticateResponse:
		say("authenticate %d %q", r.ErrorCode, r.SASLAuthBytes)
		if r.ErrorMessage == nil {
			say("without a message")
		} else if *r.ErrorMessage != "" {
			say("%s", *r.ErrorMessage)
		}
		if r.SessionLifetimeMillis != 0 {
			say("for %d ms", r.SessionLifetimeMillis)
		}
	case *kmsg.ApiVersionsResponse:
		say("versions %d", r.ErrorCode)
	}
	if s.token != nil {
		say("token %q", s.token)
	}
	if s.session != nil {
		say("is %v", s.session.identity.Principal)
	}
	if s.failed != nil {
		say("closed")
	}
	return strings.Join(words, " ")
}

func TestAuthenticator(t *testing.T) {
	const plain, noted = "\x00alice\x00alice1", "noted"
	token := func(s string) []byte { return []byte(s) }
	responded := []byte(noted) // stands for the response of the handler of ApiVersions
	type packet struct {
		send []byte
		want string
	}
	for name, packets := range map[string][]packet{
		"handshake 1, authenticate 0": {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authenticate(0, plain), `authenticate 0 "" is User:alice`}},
		"handshake 1, authenticate 2": {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authenticate(2, plain), `authenticate 0 "" is User:alice`}},
		"several steps": {{shakeHands(1, "WORDS"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authenticate(1, "I am"), `authenticate 0 "who"`},
			{authenticate(1, "bob"), `authenticate 0 "" is User:bob`}},
		"handshake 0":                 {{shakeHands(0, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {token(plain), `token "" is User:alice`}},
		"handshake 0, several steps":  {{shakeHands(0, "WORDS"), "handshake 0 PLAIN,WORDS,BROKEN"}, {token("I am"), `token "who"`}, {token("bob"), `is User:bob`}},
		"handshake 0, wrong password": {{shakeHands(0, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {token("\x00alice\x00x"), `closed`}},
		"with versions": {{askVersions(3), "versions"}, {responded, ""}, {shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"},
			{authenticate(2, plain), `authenticate 0 "" is User:alice`}},
		"versions refused": {{askVersions(99), "versions"}, {askVersions(3), "versions"}, {responded, ""}, {shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}},
		"versions twice":   {{askVersions(3), "versions"}, {responded, ""}, {askVersions(3), "closed"}},
		"wrong password": {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"},
			{authenticate(1, "\x00alice\x00x"), `authenticate 58 "" Authentication failed: Invalid username or password closed`}},
		"general message": {{shakeHands(1, "WORDS"), "handshake 0 PLAIN,WORDS,BROKEN"},
			{authenticate(1, "x"), `authenticate 58 "" Authentication failed during authentication due to invalid credentials with SASL mechanism WORDS closed`}},
		"to be tried again":            {{shakeHands(1, "WORDS"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authenticate(1, "too early"), "closed"}},
		"unknown mechanism":            {{shakeHands(1, "SCRAM-SHA-256"), "handshake 33 PLAIN,WORDS,BROKEN closed"}},
		"other letters":                {{shakeHands(0, "plain"), "handshake 33 PLAIN,WORDS,BROKEN closed"}},
		"mechanism without its key":    {{shakeHands(1, "BROKEN"), "closed"}},
		"handshake of a later version": {{authRequest(2, kmsg.NewPtrSASLHandshakeRequest()), "closed"}},
		"no handshake":                 {{authenticate(1, plain), "closed"}},
		"no authentication":            {{authRequest(4, kmsg.NewPtrMetadataRequest()), "closed"}},
		"HTTP":                         {{token("GET / HTTP/1.1"), "closed"}},
		"empty packet":                 {{nil, "closed"}},
		"handshake twice":              {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {shakeHands(1, "PLAIN"), "handshake 34  closed"}},
		"versions after the handshake": {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {askVersions(3), "versions 34 closed"}},
		"request after the handshake":  {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authRequest(4, kmsg.NewPtrMetadataRequest()), "closed"}},
		"token after handshake 1":      {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {token(plain), "closed"}},
		"malformed authenticate":       {{shakeHands(1, "PLAIN"), "handshake 0 PLAIN,WORDS,BROKEN"}, {authenticate(1, plain)[:20], "closed"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := &authenticator{mechanisms: fakeMechanisms{names: []string{"PLAIN", "WORDS", "BROKEN"}}}
			for i, p := range packets {
				if string(p.send) == noted {
					l.noteVersionsResponse(kmsg.NewPtrApiVersionsResponse())
					continue
				}
				if got := l.packet(p.send, time.Now()).describe(); got != p.want {
					t.Fatalf("response %d is %s, want %s", i, got, p.want)
				}
			}
		})
	}
}

func TestVersionsRefused(t *testing.T) {
	l := &authenticator{mechanisms: fakeMechanisms{names: []string{"PLAIN"}}}
	l.packet(askVersions(99), time.Now())
	refused := kmsg.NewPtrApiVersionsResponse()
	refused.ErrorCode = kerr.UnsupportedVersion.Code
	l.noteVersionsResponse(refused)
	if got := l.packet(askVersions(3), time.Now()).describe(); got != "versions" {
		t.Errorf("the second try: %s", got)
	}
}

// Clients before Kafka 0.10 begin with a token of GSSAPI.
func TestAuthenticationWithoutHandshake(t *testing.T) {
	l := &authenticator{mechanisms: fakeMechanisms{names: []string{gssapi}}}
	if got := l.packet([]byte("I am"), time.Now()).describe(); got != `token "who"` {
		t.Errorf("first token: %s", got)
	}
	if got := l.packet([]byte("bob"), time.Now()).describe(); got != "is User:bob" || l.mechanism != gssapi {
		t.Errorf("second token: %s, %s", got, l.mechanism)
	}
	l = &authenticator{mechanisms: fakeMechanisms{names: []string{gssapi}}}
	l.packet(askVersions(3), time.Now())
	if got := l.packet([]byte("I am"), time.Now()).describe(); got != "closed" {
		t.Errorf("a token after a request: %s", got)
	}
}

func TestReauthentication(t *testing.T) {
	bob := &session{mechanism: "WORDS", identity: sasl.Identity{Principal: protocol.User("bob")}, reauthBeganAt: time.Unix(5, 0)}
	mechanisms := fakeMechanisms{names: []string{"PLAIN", "WORDS"}, maxSession: time.Second}
	for name, packets := range map[string][][2]string{
		"same user": {{string(shakeHands(1, "WORDS")), "handshake 0 PLAIN,WORDS"}, {string(authenticate(1, "I am")), `authenticate 0 "who"`},
			{string(authenticate(1, "bob")), `authenticate 0 "" for 1000 ms is User:bob`}},
		"same user, handshake 0": {{string(shakeHands(0, "WORDS")), "handshake 0 PLAIN,WORDS"}, {"I am", `token "who"`}, {"bob", "is User:bob"}},
		"another user": {{string(shakeHands(1, "WORDS")), "handshake 0 PLAIN,WORDS"}, {string(authenticate(1, "I am")), `authenticate 0 "who"`},
			{string(authenticate(1, "eve")), `authenticate 58 "" Cannot change principals during re-authentication from User.bob: User.eve closed`}},
		"another mechanism": {{string(shakeHands(1, "PLAIN")), "handshake 0 PLAIN,WORDS"}, {string(authenticate(1, "\x00bob\x00bob1")), "closed"}},
		"unknown mechanism": {{string(shakeHands(1, "X")), "closed"}},
		"refused": {{string(shakeHands(1, "WORDS")), "handshake 0 PLAIN,WORDS"},
			{string(authenticate(1, "x")), `authenticate 58 "" Authentication failed during re-authentication due to invalid credentials with SASL mechanism WORDS closed`}},
	} {
		t.Run(name, func(t *testing.T) {
			l := &authenticator{mechanisms: mechanisms, previous: bob}
			for i, p := range packets {
				step := l.packet([]byte(p[0]), time.Now())
				if got := step.describe(); got != p[1] {
					t.Fatalf("response %d is %s, want %s", i, got, p[1])
				}
				if step.session != nil && step.session.reauthBeganAt != bob.reauthBeganAt {
					t.Error("the new session does not know when the client began to re-authenticate")
				}
			}
		})
	}
}

func TestSessionLimit(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, c := range []struct {
		longest, credential, want time.Duration // 0: no limit
	}{
		{0, 0, 0}, {time.Minute, 0, time.Minute}, {0, time.Hour, time.Hour}, {time.Minute, time.Hour, time.Minute}, {time.Hour, time.Minute, time.Minute},
	} {
		s := &session{}
		if c.credential > 0 {
			s.identity.Expires = now.Add(c.credential)
		}
		s.setExpiry(c.longest, now)
		if s.lifetime != c.want || s.hasExpiry() != (c.want > 0) || s.hasExpiry() && !s.expiresAt.Equal(now.Add(c.want)) {
			t.Errorf("%+v: got %v until %v", c, s.lifetime, s.expiresAt)
		}
	}
	expired := &session{identity: sasl.Identity{Expires: now.Add(-time.Second)}}
	if expired.setExpiry(time.Hour, now); expired.lifetime != 0 || !expired.hasExpiry() || expired.classifyRequest(protocol.Metadata, now.Add(1)) != sessionEnded {
		t.Errorf("with an expired credential: %+v", expired)
	}
}

func TestRequestsInSession(t *testing.T) {
	begin := time.Unix(1000, 0)
	s := &session{expiresAt: begin.Add(10 * time.Second)}
	for _, c := range []struct {
		key   protocol.APIKey
		after time.Duration
		want  sessionStep
	}{
		{protocol.Metadata, 0, serveRequest},
		{protocol.SaslHandshake, 0, reauthenticate}, // the first time, there is no pause
		{protocol.SaslHandshake, 999 * time.Millisecond, serveRequest},
		{protocol.SaslHandshake, time.Second, reauthenticate},
		{protocol.SaslAuthenticate, 5 * time.Second, serveRequest},
		{protocol.Metadata, 10 * time.Second, serveRequest},
		{protocol.Metadata, 10*time.Second + 1, sessionEnded},
		{protocol.SaslAuthenticate, 20 * time.Second, sessionEnded},
		{protocol.SaslHandshake, 20 * time.Second, reauthenticate},
		{protocol.SaslHandshake, 20*time.Second + 1, sessionEnded},
	} {
		if got := s.classifyRequest(c.key, begin.Add(c.after)); got != c.want {
			t.Errorf("%v after %v: got %v, want %v", c.key, c.after, got, c.want)
		}
	}
}

// sized puts the size before a packet.
func sized(packet []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(packet))), packet...)
}
