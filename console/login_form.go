package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/gracchus-mq/gracchus/security/authlimit"
)

type loginForm struct {
	User  string
	To    string // the page that the user wanted to see
	Error string
}

func (l *logins) showLogin(w http.ResponseWriter, r *http.Request) {
	if !l.enabled {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	l.loginPage(w, http.StatusOK, loginForm{To: ownPath(r.URL.Query().Get("to"))})
}

func (l *logins) loginPage(w http.ResponseWriter, status int, form loginForm) {
	l.layout.write(w, status, visitor{}, page{title: "Log in", content: form.html()})
}

// maxLoginBytes is the size of a login form with the longest names that make sense.
const maxLoginBytes = 16 << 10

func (l *logins) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	if err := r.ParseForm(); err != nil {
		l.loginPage(w, http.StatusBadRequest, loginForm{To: "/", Error: "The form could not be read. Try again."})
		return
	}
	form := loginForm{User: r.PostForm.Get("user"), To: ownPath(r.PostForm.Get("to"))}
	password := r.PostForm.Get("password")
	if !l.enabled || form.User == "" || password == "" {
		form.Error = "Enter a user name and a password."
		l.loginPage(w, http.StatusBadRequest, form)
		return
	}
	l.tryLogin(w, r, form, password)
}

// tryLogin checks a password by connecting a Kafka client with it, within the limit for failed logins. It sends the response.
func (l *logins) tryLogin(w http.ResponseWriter, r *http.Request, form loginForm, password string) {
	end, err := l.attempts.Begin(r.Context(), r.RemoteAddr)
	if err != nil {
		form.Error = "There were too many failed logins. Try again in a minute."
		l.loginPage(w, http.StatusTooManyRequests, form)
		return
	}
	result := authlimit.Failed // the attempt counts against the limit, unless the code below changes its result
	defer func() { end(result) }()
	// Finish the check even if the browser hangs up. Otherwise a wrong password would end as Unchecked, and escape the limit.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), pageTimeout)
	defer cancel()
	client, err := l.sessions.dial(ctx, form.User, password)
	switch {
	case errors.Is(err, ErrLogin):
		l.logger.Warn("login at the console failed", "user", fmt.Sprintf("%.100s", form.User), "client", r.RemoteAddr)
		form.Error = "The user name or the password is wrong."
		l.loginPage(w, http.StatusUnauthorized, form)
		return
	case err != nil:
		result = authlimit.Unchecked // the password could not be checked, so this is no failed login
		form.Error = "The cluster does not respond: " + explain(err) + "."
		l.loginPage(w, http.StatusServiceUnavailable, form)
		return
	}
	result = authlimit.Succeeded
	if old := l.session(r); old != nil && old.hasLogin() { // the new login replaces this browser's previous one
		l.sessions.end(old)
	}
	s := l.sessions.start(form.User, password, client)
	const untilBrowserCloses = 0
	http.SetCookie(w, cookie(r, s.id, untilBrowserCloses))
	http.Redirect(w, r, form.To, http.StatusSeeOther)
}

func (l *logins) logOut(w http.ResponseWriter, r *http.Request) {
	if s := l.session(r); s != nil && s.hasLogin() {
		l.sessions.end(s)
	}
	http.SetCookie(w, cookie(r, "", -1))
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// cookie returns the session cookie. With age 0 it lasts until the browser closes, and a negative age deletes it.
func cookie(r *http.Request, value string, age int) *http.Cookie {
	return &http.Cookie{
		Name:     cookieName(r),
		Value:    value,
		Path:     "/",
		MaxAge:   age,
		HttpOnly: true,
		Secure:   r.TLS != nil,
		SameSite: http.SameSiteStrictMode,
	}
}

// ownPath returns its argument if that is a path on this server, and "/" otherwise. So a link to the login form cannot redirect
// the user to another site.
func ownPath(to string) string {
	u, err := url.Parse(to)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return "/"
	}
	// Browsers read two leading slashes as another host, and a backslash as a slash.
	if !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.Contains(to, `\`) {
		return "/"
	}
	return to
}
