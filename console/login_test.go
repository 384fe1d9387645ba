package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/security/authlimit"
)

func TestOwnPath(t *testing.T) {
	for to, want := range map[string]string{
		"/topics?q=a%20b": "/topics?q=a%20b", "": "/", "topics": "/", "//other.example/": "/", `/\other.example`: "/",
		"https://other.example/": "/", "javascript:alert(1)": "/", "/a\nb": "/",
	} {
		if got := ownPath(to); got != want {
			t.Errorf("%q leads to %q, want %q", to, got, want)
		}
	}
}

// unreachable returns a client that never connects.
func unreachable(t *testing.T) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// browser keeps a cookie, as a browser does.
type browser struct {
	console *Console
	cookie  *http.Cookie
}

func (b *browser) do(method, target string, form url.Values) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost:9644"+target, strings.NewReader(form.Encode()))
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.cookie != nil {
		r.AddCookie(b.cookie)
	}
	w := httptest.NewRecorder()
	b.console.ServeHTTP(w, r)
	for _, c := range w.Result().Cookies() {
		if b.cookie = c; c.MaxAge < 0 {
			b.cookie = nil
		}
	}
	return w
}

func TestLogin(t *testing.T) {
	c := New(Config{Logins: true, Connect: func(_ context.Context, user, password string, _ ...kgo.Opt) (*kgo.Client, error) {
		if user == "lost" {
			return nil, errors.New("no route to the broker")
		}
		if user != "alice" || password != "secret" {
			return nil, ErrLogin
		}
		return unreachable(t), nil
	}})
	defer c.Close()
	b := &browser{console: c}
	if w := b.do("GET", "/topics?q=a", nil); w.Code != http.StatusSeeOther || w.Header().Get("Location") != "/login?to=%2Ftopics%3Fq%3Da" {
		t.Errorf("without a login: %d to %s", w.Code, w.Header().Get("Location"))
	}
	login := func(user, password string) *httptest.ResponseRecorder {
		return b.do("POST", "/login", url.Values{"user": {user}, "password": {password}, "to": {"/groups"}})
	}
	for _, form := range [][2]string{{"alice", "wrong"}, {"<b>bob", "secret"}} {
		if w := login(form[0], form[1]); w.Code != http.StatusUnauthorized || b.cookie != nil || strings.Contains(w.Body.String(), "<b>bob") {
			t.Errorf("%s got in with %s: %d", form[0], form[1], w.Code)
		}
	}
	if w := login("lost", "x"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "no route to the broker") {
		t.Errorf("a cluster that does not respond: %d %s", w.Code, w.Body)
	}
	if w := login("", ""); w.Code != http.StatusBadRequest {
		t.Errorf("an empty form: %d", w.Code)
	}
	if w := login("alice", strings.Repeat("x", maxLoginBytes)); w.Code != http.StatusBadRequest {
		t.Errorf("a form that is too large: %d", w.Code)
	}
	if w := login("alice", "secret"); w.Code != http.StatusSeeOther || w.Header().Get("Location") != "/groups" || b.cookie == nil {
		t.Fatalf("the right password: %d to %s", w.Code, w.Header().Get("Location"))
	}
	if b.cookie.Name != "gracchus-session9644" || !b.cookie.HttpOnly || b.cookie.SameSite != http.SameSiteStrictMode {
		t.Errorf("the cookie is %+v", b.cookie)
	}
	if w := b.do("GET", "/nowhere", nil); w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), "alice") {
		t.Errorf("a page that is not there: %d %s", w.Code, w.Body)
	}
	if w := b.do("POST", "/logout", nil); w.Code != http.StatusSeeOther || b.cookie != nil {
		t.Errorf("logout: %d, cookie %v", w.Code, b.cookie)
	}
	if w := b.do("GET", "/", nil); w.Code != http.StatusSeeOther {
		t.Errorf("after the logout: %d", w.Code)
	}
	for range authlimit.MaxPerAddress {
		login("alice", "wrong")
	}
	if w := login("alice", "secret"); w.Code != http.StatusTooManyRequests {
		t.Errorf("after %d failures: %d", authlimit.MaxPerAddress, w.Code)
	}
}

func TestClosed(t *testing.T) {
	for want, cfg := range map[string]Config{
		"no listener of this broker accepts it": {},
		"Other machines need a login":           {Open: true, Trusts: func(*http.Request) bool { return false }},
	} {
		c := New(cfg)
		defer c.Close()
		if w := (&browser{console: c}).do("GET", "/", nil); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%d %s, want …%s…", w.Code, w.Body, want)
		}
	}
}

// Clients are closed when they are idle, and logins end later. There is a limit for both.
func TestIdleSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials := 0
		all := newSessions(func(context.Context, string, string, ...kgo.Opt) (*kgo.Client, error) {
			dials++
			return unreachable(t), nil
		})
		defer all.close()
		use := func(s *session) {
			t.Helper()
			client, release, err := all.connect(t.Context(), s)
			if err != nil || client == nil {
				t.Fatal(err)
			}
			release()
		}
		s := all.start("alice", "secret", unreachable(t))
		use(s)
		time.Sleep(clientIdle + 2*sweepEvery)
		if all.find(s.id) != s || s.open != nil || dials != 0 {
			t.Error("the client was not closed, or the session has ended")
		}
		use(s)
		if dials != 1 {
			t.Errorf("connected %d times, want once", dials)
		}
		time.Sleep(sessionIdle + 2*sweepEvery)
		if all.find(s.id) != nil || all.sweeps != nil {
			t.Error("the session has not ended")
		}
		if _, _, err := all.connect(t.Context(), s); !errors.Is(err, errEnded) {
			t.Errorf("connected in a session that has ended: %v", err)
		}
		held := all.start("bob", "secret", nil)
		_, release, err := all.connect(t.Context(), held)
		if err != nil {
			t.Fatal(err)
		}
		for range maxSessions + 10 {
			time.Sleep(time.Millisecond) // otherwise the newest session may count as the oldest
			use(all.start("carol", "secret", nil))
		}
		open := 0
		for _, s := range all.byID {
			if s.open != nil {
				open++
			}
		}
		if open > maxClients || len(all.byID) > maxSessions || all.find(held.id) == nil || held.open == nil {
			t.Errorf("%d clients of %d sessions are open, and the one in use: %v", open, len(all.byID), held.open != nil)
		}
		release()
	})
}
