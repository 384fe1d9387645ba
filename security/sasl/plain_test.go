package sasl

import (
	"errors"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func passwordOf(user string) (string, bool) {
	password, ok := map[string]string{"alice": "secret", "bob": "", "é": "pässword"}[user]
	return password, ok
}

func TestPlainServer(t *testing.T) {
	for token, want := range map[string]string{
		"\x00alice\x00secret":        "",
		"alice\x00alice\x00secret":   "",
		"\x00é\x00pässword":          "",
		"\x00alice\x00Secret":        "Authentication failed: Invalid username or password",
		"\x00alice\x00secret ":       "Authentication failed: Invalid username or password",
		"\x00alice\x00s":             "Authentication failed: Invalid username or password",
		"\x00Alice\x00secret":        "Authentication failed: Invalid username or password",
		"\x00carol\x00secret":        "Authentication failed: Invalid username or password",
		"\x00alice\x00":              "Authentication failed: password not specified",
		"\x00bob\x00":                "Authentication failed: password not specified",
		"\x00\x00secret":             "Authentication failed: username not specified",
		"bob\x00alice\x00secret":     "Authentication failed: Client requested an authorization id that is different from username",
		"bob\x00alice\x00wrong":      "Authentication failed: Invalid username or password",
		"":                           "Invalid SASL/PLAIN response: expected 3 tokens, got 1",
		"alice\x00secret":            "Invalid SASL/PLAIN response: expected 3 tokens, got 2",
		"\x00alice\x00secret\x00":    "Invalid SASL/PLAIN response: expected 3 tokens, got 4",
		"\x00alice\x00sec\x00r\x00t": "Invalid SASL/PLAIN response: expected 3 tokens, got 4",
	} {
		s := NewPlainServer(passwordOf)
		response, done, err := s.Step([]byte(token))
		if want == "" {
			if err != nil || !done || response == nil || len(response) != 0 {
				t.Errorf("%q: %q, %v, %v", token, response, done, err)
			}
			if got := s.Identity().Principal; got.Type != protocol.UserType || !strings.Contains(token, "\x00"+got.Name+"\x00") {
				t.Errorf("%q: the client is %v", token, got)
			}
			continue
		}
		var failed *AuthError
		if !errors.As(err, &failed) || failed.Message != want || done || s.Identity() != (Identity{}) {
			t.Errorf("%q: %v, %v, want %s", token, done, err, want)
		}
	}
}

func TestPlainClient(t *testing.T) {
	c := NewPlainClient("alice", "secret")
	token, done, err := c.Step(nil)
	if c.Mechanism() != "PLAIN" || string(token) != "\x00alice\x00secret" || !done || err != nil {
		t.Errorf("%q, %v, %v", token, done, err)
	}
}

func TestAuthErrorTellsTheLogMoreThanTheClient(t *testing.T) {
	cause := errors.New("no such token")
	for want, e := range map[string]*AuthError{
		"refused":                {Message: "refused"},
		"no such token":          {Cause: cause},
		"refused: no such token": {Message: "refused", Cause: cause},
	} {
		if e.Error() != want {
			t.Errorf("got %q, want %q", e, want)
		}
	}
}
