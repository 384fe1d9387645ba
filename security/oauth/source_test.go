package oauth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
)

func loginSettings(url string) config.OAuth {
	return config.OAuth{TokenURL: url, SubjectClaim: "sub", LoginRetryBackoff: time.Millisecond, LoginRetryBackoffMax: time.Second,
		RefreshWindow: 0.8, RefreshJitter: 0.05, RefreshMinPeriod: time.Minute, RefreshBuffer: 5 * time.Minute}
}

func opaque(user string, expires time.Time) string {
	return unsigned(`{"alg":"x"}`, fmt.Sprintf(`{"sub":%q,"exp":%d}`, user, expires.Unix())) + "c2ln"
}

func TestTokenFromServer(t *testing.T) {
	token := opaque("broker", time.Now().Add(time.Hour))
	var responses []string // "" is a valid one
	var asked int
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked++
		id, secret, _ := r.BasicAuth()
		body, err := io.ReadAll(r.Body)
		if r.Method != http.MethodPost || id != "me" || secret != "pass:word" || string(body) != "grant_type=client_credentials&scope=a+b" || err != nil {
			t.Errorf("%s by %s: %s, %v", r.Method, id, body, err)
		}
		response := responses[0]
		responses = responses[1:]
		if response != "" {
			var status int
			fmt.Sscan(response, &status)
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"error":"invalid_client","note":"pass:word"}`)
			return
		}
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, token)
	}))
	defer server.Close()
	options := map[string]string{"clientId": " me ", "clientSecret": "pass:word", "scope": "a b", "extension_cluster": "c1"}
	for _, c := range []struct {
		responses []string
		asks      int
		err       string
	}{
		{[]string{""}, 1, ""},
		{[]string{"503", "429", ""}, 3, ""},
		{[]string{"401", ""}, 1, "invalid_client"},
		{[]string{"302", ""}, 1, "302"},
	} {
		s, err := NewSource(loginSettings(server.URL), options, Client{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		responses, asked = c.responses, 0
		got, err := s.Token(t.Context())
		if asked != c.asks || (err != nil) != (c.err != "") || err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "pass:word")) {
			t.Errorf("%q: %v after %d requests", c.responses, err, asked)
		}
		if err == nil && (got.Text != token || got.Extensions["cluster"] != "c1") {
			t.Errorf("token %s, extensions %v", got.Text, got.Extensions)
		}
		if err == nil {
			if _, err := s.Token(t.Context()); err != nil || asked != c.asks {
				t.Errorf("%q: another client asks again: %v", c.responses, err)
			}
		}
		if printed := fmt.Sprintf("%v %+v %#v", got, got, got); strings.Contains(printed, "ey") {
			t.Errorf("a token is printed: %s", printed)
		}
	}
	for _, missing := range []string{"clientId", "clientSecret"} {
		if _, err := NewSource(loginSettings(server.URL), map[string]string{missing: " ", "clientI": "x"}, Client{}, nil); err == nil {
			t.Errorf("without %s", missing)
		}
	}
}

func TestTokenFromFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	token := opaque("broker", time.Now().Add(time.Hour))
	for content, right := range map[string]bool{token: true, "\ufeff" + token + "\r\n": true, "": false, "x": false, opaque("", time.Now().Add(time.Hour)): false, opaque("b", time.Now()): false} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := NewSource(loginSettings("file://"+file), nil, Client{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Token(t.Context()); (err == nil) != right || right && got.Text != token {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := NewSource(loginSettings("http://127.0.0.1/token"), map[string]string{"clientId": "a", "clientSecret": "b"}, Client{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		made := 0
		var failure error
		s.read = func(context.Context) (Token, error) {
			made++
			return Token{Text: fmt.Sprint(made), Expires: time.Now().Add(time.Hour)}, failure
		}
		want := func(text string, wantMade int) {
			t.Helper()
			got, err := s.Token(t.Context())
			if (err == nil) != (text != "") || err == nil && got.Text != text || made != wantMade {
				t.Errorf("token %q, %v after %d requests; want %q after %d", got.Text, err, made, text, wantMade)
			}
		}
		want("1", 1)
		time.Sleep(47 * time.Minute)
		want("1", 1)
		time.Sleep(5 * time.Minute)
		want("2", 2)
		failure = errors.New("down")
		time.Sleep(55 * time.Minute)
		want("2", 3)
		want("2", 3)
		time.Sleep(time.Minute)
		want("2", 4)
		time.Sleep(time.Hour)
		want("", 5)
		failure = nil
		want("6", 6)
	})
	now := time.UnixMilli(0)
	cfg := loginSettings("")
	for life, want := range map[time.Duration]time.Duration{
		time.Hour: 48 * time.Minute, 10 * time.Minute: 5 * time.Minute, 6 * time.Minute: time.Minute, 5 * time.Minute: 4 * time.Minute, 10 * time.Second: 8 * time.Second,
	} {
		if got := renewal(cfg, now, now.Add(life), 0).Sub(now); got != want {
			t.Errorf("a token for %v is renewed after %v, want %v", life, got, want)
		}
	}
}
