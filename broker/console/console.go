package console

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/broker/internal/authlimit"
)

// Config has what the console needs from the broker.
type Config struct {
	// Connect returns a client of the cluster that has logged in as a user. Without a user name it
	// connects without a login. The error wraps ErrLogin if the name or the password is wrong. The
	// options come in addition to ClientOptions and Dialer.
	Connect func(ctx context.Context, user, password string, options ...kgo.Opt) (*kgo.Client, error)
	// Authenticate checks the password of a session again, before each page. The error wraps ErrLogin if the
	// user was deleted or has another password. It is required with Logins.
	Authenticate func(user, password string) error
	// Trusts reports whether a request may come without a login. Nil trusts all requests.
	Trusts func(*http.Request) bool
	// Open shows pages to trusted requests without a login, as a client without authentication sees them.
	Open bool
	// Logins lets users log in with a name and a password.
	Logins bool
	// Actions lets users change the cluster. Without a login, they must address the console as localhost, by an IP
	// address, or by one of the ActionHosts.
	Actions     bool
	ActionHosts []string
	// Attempts limits failed logins. It is optional: without it the console has its own limit.
	Attempts *authlimit.Limit
	BrokerID int32  // of the broker that serves the console
	Version  string // of this broker
	Logger   *slog.Logger
	// Schemas decodes messages. It is optional, and Close closes it.
	Schemas *schemas.Registry
}

// ErrLogin means that a user name or a password is wrong.
var ErrLogin = errors.New("the user name or the password is wrong")

// ClientOptions returns the options for clients of the console. They give up soon, because a person
// waits.
func ClientOptions() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9) // later versions name topics only by their ids
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.ClientID(report.ConsoleClientID),
		kgo.DisableClientMetrics(),
		kgo.RequestRetries(2),
		kgo.BrokerMaxReadBytes(1 << 30),   // a message can be as large as its topic allows
		kgo.RetryTimeout(3 * time.Second), // longer than responseTimeout, so that another broker is asked
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.RequestTimeoutOverhead(responseTimeout),
		kgo.MetadataMinAge(time.Second), // topics and leaders on the pages are not older
	}
}

const (
	pageLimit       = 5 * time.Second         // for the requests of a page to the cluster
	responseTimeout = 2500 * time.Millisecond // for one broker, beside the time that a request itself may wait
	maxRequests     = 16                      // at a time; others wait
)

// Console serves the pages. It is safe for concurrent use.
type Console struct {
	cfg       Config
	sessions  *sessions
	actions   *actions
	files     files
	mux       http.ServeMux
	requests  semaphore // all pages
	reading   semaphore // requests that read messages
	downloads semaphore
}

var _ http.Handler = (*Console)(nil)

// New returns the console. It connects to the cluster when somebody looks.
func New(cfg Config) *Console {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Attempts = cmp.Or(cfg.Attempts, new(authlimit.Limit))
	if cfg.Trusts == nil {
		cfg.Trusts = func(*http.Request) bool { return true }
	}
	c := &Console{
		cfg: cfg, sessions: newSessions(cfg.Connect), files: readFiles(),
		requests: make(semaphore, maxRequests), reading: make(semaphore, maxReaders), downloads: make(semaphore, maxReaders),
	}
	c.actions = newActions(cfg.ActionHosts)
	for _, r := range append(c.routes(), c.actionRoutes()...) {
		c.mux.Handle(cmp.Or(r.method, http.MethodGet)+" "+r.path, c.page(r))
	}
	c.mux.HandleFunc("GET /login", c.showLogin)
	c.mux.HandleFunc("POST /login", c.logIn)
	c.mux.HandleFunc("POST /logout", c.logOut)
	c.mux.Handle("GET /static/{file}", c.files)
	c.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		c.fail(w, c.visitor(r), problem{status: http.StatusNotFound, title: "There is no such page", text: "The address is wrong, or the page has moved. The menu leads to all pages."})
	})
	return c
}

// Close ends all actions and sessions, and closes their connections.
func (c *Console) Close() {
	c.actions.stop()
	c.sessions.close()
	c.cfg.Schemas.Close()
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	c.mux.ServeHTTP(w, r)
}

// page returns the handler for a route. It calls the route's function when the user may look and has
// a connection to the cluster.
func (c *Console) page(rt route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) {
		ctx, cancel := context.WithTimeout(hr.Context(), cmp.Or(rt.limit, pageLimit))
		defer cancel()
		v := c.visitor(hr)
		v.section = rt.section
		leave, err := c.requests.acquire(ctx)
		if err != nil {
			c.fail(w, v, asProblem(err))
			return
		}
		defer leave()
		s := c.session(hr)
		if s == nil {
			c.refuse(w, hr, v)
			return
		}
		client, release, err := c.connect(ctx, s)
		if err != nil {
			if errors.Is(err, ErrLogin) { // the user was deleted, or has another password
				c.sessions.end(s)
				c.refuse(w, hr, v)
				return
			}
			c.fail(w, v, problem{status: http.StatusServiceUnavailable, title: "The cluster does not respond", text: "The console cannot connect to it: " + explain(err) + "."})
			return
		}
		defer release()
		r := &request{Request: hr.WithContext(ctx), visitor: v, session: s, client: client, admin: newAdmin(client)}
		if err := rt.handle(w, r); err != nil {
			c.fail(w, v, asProblem(err))
		}
	})
}

// connect returns the client of a session whose password is still valid. Brokers do not close the connections
// of a deleted user, so an open client proves nothing.
func (c *Console) connect(ctx context.Context, s *session) (client *kgo.Client, release func(), err error) {
	if s.id != anonymous {
		if err := c.cfg.Authenticate(s.user, s.password); err != nil {
			return nil, nil, err
		}
	}
	return s.connect(ctx)
}

// refuse responds to somebody who may not look: with the login form, if a login helps.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, v visitor) {
	if c.cfg.Logins {
		http.Redirect(w, r, "/login?to="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
		return
	}
	why := "The console connects as a Kafka client, and no listener of this broker accepts it. Add a listener with PLAINTEXT, or one with SASL and PLAIN or SCRAM."
	if !c.cfg.Trusts(r) {
		why = "Other machines need a login. Add a listener with SASL and PLAIN or SCRAM, or open the console as localhost on the broker's own machine. For development, metrics.listener.console.open=true opens it to everybody."
	}
	c.fail(w, v, problem{status: http.StatusForbidden, title: "The console is closed", text: why})
}
