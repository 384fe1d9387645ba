package authn

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

var plain = config.Mechanism{Name: "PLAIN", MaxSession: time.Minute, Logins: []jaas.Entry{
	{Class: jaas.Scram, Options: map[string]string{"user_eve": "scram"}},
	{Class: jaas.Plain, Options: map[string]string{"username": "alice", "password": "secret", "user_alice": "secret", "user_bob": "word"}},
}}

func TestListener(t *testing.T) {
	l, err := New(Config{Listener: "EXT", SASL: config.SASL{MaxTokenBytes: 9, Mechanisms: []config.Mechanism{plain}}})
	if err != nil {
		t.Fatal(err)
	}
	if l.MaxPacket() != 9 || l.MaxSession("PLAIN") != time.Minute || len(l.Mechanisms()) != 1 || l.Mechanisms()[0] != "PLAIN" {
		t.Errorf("%+v", l)
	}
	for token, user := range map[string]string{"\x00alice\x00secret": "alice", "\x00bob\x00word": "bob", "\x00bob\x00secret": "", "\x00eve\x00scram": "", "\x00\x00": ""} {
		s, err := l.Begin("PLAIN")
		if err != nil {
			t.Fatal(err)
		}
		if _, done, err := s.Step([]byte(token)); done != (user != "") || (err == nil) != done || done && s.Identity().Principal != protocol.User(user) {
			t.Errorf("%q: %v, %v", token, done, err)
		}
	}
	if _, err := New(Config{Listener: "EXT", SASL: config.SASL{Mechanisms: []config.Mechanism{{Name: "NONE"}}}}); err == nil || !strings.Contains(err.Error(), "listener EXT: mechanism NONE") {
		t.Error(err)
	}
}

// serveSASL responds to the requests on a connection, until it is closed, with what respond returns.
func serveSASL(t *testing.T, nc net.Conn, respond func(kmsg.Request) kmsg.Response) {
	for {
		frame, err := protocol.ReadFrame(nc, 1<<20, nil)
		if err != nil {
			return
		}
		h, body, err := protocol.ParseRequestHeader(frame)
		if err != nil {
			t.Error(err)
			return
		}
		req, err := protocol.DecodeRequest(h, body)
		if err != nil {
			t.Error(err)
			return
		}
		resp := respond(req)
		if resp == nil {
			continue
		}
		resp.SetVersion(h.Version)
		out := resp.AppendTo(protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID))
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := nc.Write(out); err != nil {
			return
		}
	}
}

// accept responds like a broker that lets alice in for ten seconds.
func accept(req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.SASLHandshakeRequest:
		resp := kmsg.NewPtrSASLHandshakeResponse()
		resp.SupportedMechanisms = []string{"SCRAM-SHA-256", "PLAIN"}
		if req.Mechanism != "PLAIN" {
			resp.ErrorCode = 33
		}
		return resp
	case *kmsg.SASLAuthenticateRequest:
		resp := kmsg.NewPtrSASLAuthenticateResponse()
		resp.SessionLifetimeMillis = 10_000
		if string(req.SASLAuthBytes) != "\x00alice\x00secret" {
			why := "no such user"
			resp.ErrorCode, resp.ErrorMessage = 58, &why
		}
		return resp
	}
	return nil
}

func authenticateTo(t *testing.T, ctx context.Context, respond func(kmsg.Request) kmsg.Response, begin func(context.Context) (sasl.Client, error)) (*Conn, error) {
	client, server := net.Pipe()
	go serveSASL(t, server, respond)
	t.Cleanup(func() {
		client.Close()
		server.Close()
	})
	return Authenticate(ctx, client, "1", begin)
}

func asAlice(ctx context.Context) (sasl.Client, error) {
	return NewClient(ctx, plain, "localhost", Credentials{})
}

func TestAuthenticate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := authenticateTo(t, t.Context(), accept, asAlice)
		if err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		if c.Due(begin.Add(8499*time.Millisecond)) || !c.Due(begin.Add(8500*time.Millisecond)) {
			t.Errorf("reauthentication is due at %v", c.renew.Sub(begin))
		}
		time.Sleep(9 * time.Second)
		if err := c.Reauthenticate(t.Context(), RoundTripOn(c, "1")); err != nil || c.Due(time.Now()) {
			t.Errorf("after the second exchange: %v, due at %v", err, c.renew.Sub(begin))
		}
	})
}

func TestRefusedAuthentication(t *testing.T) {
	for want, begin := range map[string]func(context.Context) (sasl.Client, error){
		"authenticate: the other broker does not accept the mechanism WORDS, only PLAIN, SCRAM-SHA-256": func(context.Context) (sasl.Client, error) { return words{}, nil },
		"no such user": func(context.Context) (sasl.Client, error) { return sasl.NewPlainClient("eve", "verysecret"), nil },
		"no keytab":    func(context.Context) (sasl.Client, error) { return nil, errors.New("no keytab") },
	} {
		if _, err := authenticateTo(t, t.Context(), accept, begin); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "verysecret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// words is a mechanism of several steps, which ends with a response of the server.
type words struct{}

func (words) Mechanism() string { return "WORDS" }

func (words) Step(response []byte) ([]byte, bool, error) {
	switch string(response) {
	case "":
		return []byte("I am"), false, nil
	case "who":
		return []byte("bob"), false, nil
	case "welcome":
		return nil, true, nil
	}
	return nil, false, errors.New("what?")
}

func TestAuthenticateInSeveralSteps(t *testing.T) {
	responses := map[string]string{"I am": "who", "bob": "welcome"}
	asked := 0
	_, err := authenticateTo(t, t.Context(), func(req kmsg.Request) kmsg.Response {
		if a, ok := req.(*kmsg.SASLAuthenticateRequest); ok {
			asked++
			resp := kmsg.NewPtrSASLAuthenticateResponse()
			resp.SASLAuthBytes = []byte(responses[string(a.SASLAuthBytes)])
			return resp
		}
		return kmsg.NewPtrSASLHandshakeResponse()
	}, func(context.Context) (sasl.Client, error) { return words{}, nil })
	if err != nil || asked != 2 {
		t.Errorf("after %d tokens: %v", asked, err)
	}
}

// A broker that does not respond delays no one for longer than the context allows.
func TestAuthenticateEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func(kmsg.Request) kmsg.Response { return nil }
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := authenticateTo(t, ctx, silent, asAlice); err == nil || time.Since(begin) != time.Second {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := authenticateTo(t, ctx, silent, asAlice); err == nil || time.Since(begin) != 2*time.Second {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
	})
}

// A server that never gives the broker a new token does not stop the requests on a connection for ever.
func TestRenewalHasATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Conn{begin: func(ctx context.Context) (sasl.Client, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		if err := c.Reauthenticate(context.Background(), nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}
