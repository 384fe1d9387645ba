package console

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/internal/authlimit"
)

// visitor is what the frame of a page shows about a request.
type visitor struct {
	section section
	user    string // "" without a login
	path    string // of the page with its parameters; "" for the login
	refresh int    // the browser loads the page again after so many seconds; 0: it does not
}

func (c *Console) visitor(r *http.Request) visitor {
	v := visitor{path: r.URL.RequestURI()}
	if s := c.session(r); s != nil {
		v.user = s.user
	}
	return v
}

// session returns the session to which a request belongs, or nil if its user has to log in first.
func (c *Console) session(r *http.Request) *session {
	if cookie, err := r.Cookie(cookieName(r)); err == nil && cookie.Value != anonymous {
		if s := c.sessions.find(cookie.Value); s != nil {
			return s
		}
	}
	if c.cfg.Open && c.cfg.Trusts(r) {
		return c.sessions.anonymous()
	}
	return nil
}

// cookieName contains the port, because browsers send cookies to all ports of a host. Several brokers
// may run there.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "gracchus-session" + port
}

func cookie(r *http.Request, value string, age int) *http.Cookie {
	return &http.Cookie{Name: cookieName(r), Value: value, Path: "/", MaxAge: age, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode}
}

// loginForm is the page on which users log in.
type loginForm struct {
	User  string
	To    string // the page that the user wanted to see
	Error string
}

func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	if !c.cfg.Logins {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	c.loginPage(w, r, http.StatusOK, loginForm{To: ownPath(r.URL.Query().Get("to"))})
}

func (c *Console) loginPage(w http.ResponseWriter, r *http.Request, status int, form loginForm) {
	c.write(w, status, visitor{}, page{title: "Log in", content: form.html()})
}

// maxLoginBytes is the size of a login form with the longest names that make sense.
const maxLoginBytes = 16 << 10

func (c *Console) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	if err := r.ParseForm(); err != nil {
		c.loginPage(w, r, http.StatusBadRequest, loginForm{To: "/", Error: "The form could not be read. Try again."})
		return
	}
	form := loginForm{User: r.PostForm.Get("user"), To: ownPath(r.PostForm.Get("to"))}
	password := r.PostForm.Get("password")
	if !c.cfg.Logins || form.User == "" || password == "" {
		form.Error = "Enter a user name and a password."
		c.loginPage(w, r, http.StatusBadRequest, form)
		return
	}
	end, err := c.cfg.Attempts.Begin(r.Context(), r.RemoteAddr)
	if err != nil {
		form.Error = "There were too many failed logins. Try again in a minute."
		c.loginPage(w, r, http.StatusTooManyRequests, form)
		return
	}
	result := authlimit.Failed
	defer func() { end(result) }()
	// A client that hangs up must not turn a failure into an attempt that does not count.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), pageLimit)
	defer cancel()
	client, err := c.cfg.Connect(ctx, form.User, password)
	switch {
	case errors.Is(err, ErrLogin):
		c.cfg.Logger.Warn("login at the console failed", "user", fmt.Sprintf("%.100s", form.User), "client", r.RemoteAddr)
		form.Error = "The user name or the password is wrong."
		c.loginPage(w, r, http.StatusUnauthorized, form)
		return
	case err != nil:
		result = authlimit.Unchecked // the cluster is the reason
		form.Error = "The cluster does not respond: " + explain(err) + "."
		c.loginPage(w, r, http.StatusServiceUnavailable, form)
		return
	}
	result = authlimit.Succeeded
	if old := c.session(r); old != nil && old.id != anonymous {
		c.sessions.end(old)
	}
	http.SetCookie(w, cookie(r, c.sessions.start(form.User, password, client).id, 0))
	http.Redirect(w, r, form.To, http.StatusSeeOther)
}

func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
	if s := c.session(r); s != nil && s.id != anonymous {
		c.sessions.end(s)
	}
	http.SetCookie(w, cookie(r, "", -1))
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// ownPath returns the address of a page of the console, or "/" if to is another one. Browsers read a
// backslash as a slash, and two slashes at the beginning as another host.
func ownPath(to string) string {
	u, err := url.Parse(to)
	if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.Contains(to, `\`) {
		return "/"
	}
	return to
}
