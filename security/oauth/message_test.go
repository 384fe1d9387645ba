package oauth

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

func TestInitialMessage(t *testing.T) {
	sent := initial{token: "a.b-c_d.", extensions: map[string]string{"traceId": "1 2", "x": "=,"}}
	got, err := parseInitial(sent.encode())
	if err != nil || got.token != sent.token || got.authzid != "" || !maps.Equal(got.extensions, sent.extensions) {
		t.Errorf("%+v, %v", got, err)
	}
	for text, authzid := range map[string]string{
		"n,,^auth=Bearer t^^":           "",
		"n,a=u,^auth=bearer  t^^":       "u",
		"n,a=x=2Cy=3D,^auth=BEARER t^^": "x,y=",
	} {
		got, err := parseInitial([]byte(strings.ReplaceAll(text, "^", separator)))
		if err != nil || got.token != "t" || got.authzid != authzid {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "n,,", "n,,^", "n,,^^", "n,,^auth=Bearer t", "n,,^auth=Bearer t^", "n,^auth=Bearer t^^", "y,,^auth=Bearer t^^", "n,b=u,^auth=Bearer t^^",
		"n,a=,^auth=Bearer t^^", "n,,^auth=Basic t^^", "n,,^auth=Bearer^^", "n,,^auth=Bearer ^^", "n,,^auth=Bearer t!^^", "n,,^auth=Bearer t^x1=y^^", "n,,^auth=Bearer t^x=^^",
		"n,,^auth=Bearer t^x=\x02^^", "n,,auth=Bearer t"} {
		if got, err := parseInitial([]byte(strings.ReplaceAll(text, "^", separator))); err == nil {
			t.Errorf("%q is accepted: %+v", text, got)
		}
	}
}

// believer accepts the token that it names.
type believer string

func (b believer) Validate(token string) (string, time.Time, error) {
	switch token {
	case string(b):
		return "alice", time.UnixMilli(1e12), nil
	case "narrow":
		return "", time.Time{}, &scopeError{[]string{"read", "write"}}
	}
	return "", time.Time{}, errors.New("a reason for the log")
}

func TestExchange(t *testing.T) {
	for token, refused := range map[string]string{
		"right": "", "wrong": `{"status":"invalid_token"}`, "narrow": `{"status":"insufficient_scope", "scope":"[read, write]"}`,
	} {
		c, s := NewClient(Token{Text: token}), NewServer(believer("right"))
		message, done, err := c.Step(nil)
		if err != nil || done {
			t.Fatal(done, err)
		}
		response, done, err := s.Step(message)
		if err != nil || done != (refused == "") || string(response) != refused {
			t.Fatalf("%s: the server responds %q, %v, %v", token, response, done, err)
		}
		if done {
			if want := (sasl.Identity{Principal: protocol.User("alice"), Expires: time.UnixMilli(1e12)}); s.Identity() != want {
				t.Errorf("identity %v, want %v", s.Identity(), want)
			}
			if message, done, err := c.Step(response); err != nil || !done || message != nil {
				t.Errorf("the client ends with %q, %v, %v", message, done, err)
			}
			if _, _, err := s.Step(message); err == nil {
				t.Error("the exchange goes on after its end")
			}
			continue
		}
		if message, done, err = c.Step(response); err != nil || done || string(message) != separator {
			t.Fatalf("%s: the client responds %q, %v, %v", token, message, done, err)
		}
		_, done, err = s.Step(message)
		var auth *sasl.AuthError
		if done || !errors.As(err, &auth) || auth.Message != refused {
			t.Errorf("%s: the server ends with %v, %v", token, done, err)
		}
		if _, done, err := c.Step(nil); done || err == nil {
			t.Errorf("%s: the client believes that it is authenticated", token)
		}
	}
}

func TestAuthorizationID(t *testing.T) {
	for authzid, right := range map[string]bool{"alice": true, "bob": false} {
		_, done, err := NewServer(believer("t")).Step([]byte("n,a=" + authzid + "," + separator + "auth=Bearer t" + separator + separator))
		if done != right || (err == nil) != right {
			t.Errorf("%s: %v, %v", authzid, done, err)
		}
	}
}

func FuzzInitialMessage(f *testing.F) {
	for _, login := range traffic.Lines(f, "testdata/logins.txt") {
		if _, err := parseInitial([]byte(login[1])); err != nil {
			f.Errorf("%s: %v", login[0], err)
		}
		f.Add([]byte(login[1]))
	}
	f.Add(initial{token: "a.b.c", extensions: map[string]string{"x": "y"}}.encode())
	f.Fuzz(func(t *testing.T, message []byte) {
		m, err := parseInitial(message)
		if err != nil {
			return
		}
		again, err := parseInitial(initial{token: m.token, extensions: m.extensions}.encode())
		if err != nil || again.token != m.token || !maps.Equal(again.extensions, m.extensions) {
			t.Errorf("%+v becomes %+v, %v", m, again, err)
		}
	})
}

// The reason for a refusal is only for clients that ask for it with ^A. sarama sends other bytes.
func TestReasonIsOnlyForThoseWhoAsk(t *testing.T) {
	for question, told := range map[string]bool{separator: true, `\x01`: false, "": false} {
		s := NewServer(believer("t"))
		if response, done, err := s.Step([]byte("n,," + separator + "auth=Bearer wrong" + separator + separator)); err != nil || done || len(response) == 0 {
			t.Fatalf("a wrong token: got %q, %v, %v", response, done, err)
		}
		_, _, err := s.Step([]byte(question))
		var failed *sasl.AuthError
		if !errors.As(err, &failed) || (failed.Message != "") != told {
			t.Errorf("after %q: got %#v, want a message: %v", question, err, told)
		}
	}
}
