package console

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/security/authlimit"
)

// logins decides who may use the web console, and lets users log in and out. It is safe for concurrent use.
//
// The console has no users of its own. A login connects a Kafka client with the user's name and password, and the session keeps
// that client. Visitors who need no login all share one session, which has the fixed id anonymous.
type logins struct {
	enabled      bool                     // users can log in
	open         bool                     // trusted requests need no login
	trusts       func(*http.Request) bool // reports whether a request is trusted, such as one from the broker's own host
	authenticate func(user, password string) error
	attempts     *authlimit.Limit // limits the failed logins
	sessions     *sessions
	layout       *layout
	logger       *slog.Logger
}

// visitor is what the frame of a page shows about a request.
type visitor struct {
	section section // the current entry of the menu
	user    string  // "" without a login
	path    string  // the path and the parameters of the page; "" for the login page
	refresh int     // the browser loads the page again after this many seconds; 0 means never

	admitted   bool         // the visitor may use the console
	problems   problemCount // the cluster's problems, for the menu
	hasMirrors bool         // the cluster has mirrors, and the visitor may use the console
}

func (v visitor) isOnLoginPage() bool { return v.path == "" }

// visitor returns the part of a visitor that follows from the request's path and session.
func (l *logins) visitor(r *http.Request) visitor {
	v := visitor{path: r.URL.RequestURI()}
	if s := l.session(r); s != nil {
		v.user = s.user
		v.admitted = true
	}
	return v
}

// session returns the session to which a request belongs, or nil if its user has to log in first.
func (l *logins) session(r *http.Request) *session {
	// Ignore a cookie with the id of the shared session, because anybody can forge that. Only a trusted request gets that session.
	if cookie, err := r.Cookie(cookieName(r)); err == nil && cookie.Value != anonymous {
		if s := l.sessions.find(cookie.Value); s != nil {
			return s
		}
	}
	if l.open && l.trusts(r) {
		return l.sessions.anonymous()
	}
	return nil
}

// connect checks the password of a session again, and returns its client. The check is needed because brokers do not close
// the connections of a deleted user.
func (l *logins) connect(ctx context.Context, s *session) (client *kgo.Client, release func(), err error) {
	if s.hasLogin() {
		if err := l.authenticate(s.user, s.password); err != nil {
			return nil, nil, err
		}
	}
	return l.sessions.connect(ctx, s)
}

// refuse responds to a visitor who may not use the console. It redirects to the login form if logins are enabled.
func (l *logins) refuse(w http.ResponseWriter, r *http.Request, v visitor) {
	if l.enabled {
		http.Redirect(w, r, "/login?to="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
		return
	}
	why := "The console connects as a Kafka client, and no listener of this broker accepts it. Add a listener with PLAINTEXT, " +
		"or one with SASL and PLAIN or SCRAM."
	if !l.trusts(r) {
		why = "Other machines need a login. Add a listener with SASL and PLAIN or SCRAM, or open the console as localhost on the broker's " +
			"own machine. For development, metrics.listener.console.open=true opens it to everybody."
	}
	l.layout.fail(w, v, problem{status: http.StatusForbidden, title: "The console is closed", text: why})
}

// cookieName returns a name that contains the port. Browsers send cookies to all ports of a host, so
// several brokers on one host would otherwise overwrite each other's cookie.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "gracchus-session" + port
}
