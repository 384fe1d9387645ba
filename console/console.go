package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/authlimit"
)

const (
	pageTimeout     = 5 * time.Second         // the timeout for all requests of a page to the cluster
	responseTimeout = 2500 * time.Millisecond // the timeout for one broker, beyond the wait that a request itself specifies
	maxACLReads     = 2                       // the most pages that read all ACLs at a time; 50,000 ACLs take 30 MB
	maxRequests     = 16                      // the most pages that are served at a time; others wait
)

// localSettings has the settings of this broker that a client cannot ask for.
type localSettings struct {
	isFromOwnHost func(*http.Request) bool
	topicDefaults func() []config.Entry // may be nil
	hasMirrors    func() bool           // may be nil
	acls          func() *acl.Snapshot  // may be nil
}

// Console serves the pages. It is safe for concurrent use.
type Console struct {
	layout     *layout
	logins     *logins
	messages   *messages
	actions    *actions
	local      localSettings
	notServing func() error
	mux        http.ServeMux
	requests   *budget.Slots // limits all pages
	aclReads   *budget.Slots // limits the pages that read all ACLs
	memory     *memoryBudget
}

var _ http.Handler = (*Console)(nil)

// New returns the console. It connects to the cluster only when somebody opens a page.
func New(cfg Config) *Console {
	cfg.setDefaults()
	c := &Console{notServing: cfg.NotServing, messages: newMessages(cfg.Schemas), requests: budget.NewSlots(maxRequests)}
	c.aclReads = budget.NewSlots(maxACLReads)
	c.memory = newMemoryBudget(cmp.Or(cfg.ReadingBytes, math.MaxInt64), cfg.Partitions)
	c.layout = &layout{files: readFiles(), brokerID: cfg.BrokerID, version: cfg.Version, logins: cfg.Logins, logger: cfg.Logger}
	c.layout.cluster = clusterName{configured: cfg.ClusterName, address: cfg.Address}
	c.logins = &logins{
		enabled: cfg.Logins, open: cfg.Open, trusts: cfg.Trusts, authenticate: cfg.Authenticate,
		attempts: cmp.Or(cfg.Attempts, new(authlimit.Limit)), sessions: newSessions(cfg.Connect), layout: c.layout, logger: cfg.Logger,
	}
	c.local = localSettings{isFromOwnHost: cfg.IsFromOwnHost, topicDefaults: cfg.TopicDefaults, hasMirrors: cfg.HasMirrors, acls: cfg.ACLs}
	c.actions = newActions(cfg, c.messages)
	c.addRoutes()
	return c
}

func (c *Console) addRoutes() {
	for _, r := range pageRoutes(c.messages) {
		c.mux.Handle("GET "+r.path, c.page(r))
	}
	c.serveDialogs()
	c.mux.HandleFunc("GET /login", c.logins.showLogin)
	c.mux.HandleFunc("POST /login", c.logins.logIn)
	c.mux.HandleFunc("POST /logout", c.logins.logOut)
	c.mux.Handle("GET /static/{file}", c.layout.files)
	c.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		c.layout.fail(w, c.logins.visitor(r), problem{
			status: http.StatusNotFound,
			title:  "There is no such page",
			text:   "The address is wrong, or the page has moved. The menu leads to all pages.",
		})
	})
}

// Close ends all actions and sessions, and closes their connections.
func (c *Console) Close() {
	c.actions.close()
	c.logins.sessions.close()
	c.messages.registry.Close()
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	c.mux.ServeHTTP(w, r)
}

// page returns the handler for a route. The handler checks that the visitor is allowed to see pages, connects to the cluster as
// that visitor, and then calls the route's function.
func (c *Console) page(rt route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) { c.servePage(w, hr, rt) })
}

func (c *Console) servePage(w http.ResponseWriter, hr *http.Request, rt route) {
	ctx, cancel := context.WithTimeout(hr.Context(), cmp.Or(rt.limit, pageTimeout))
	defer cancel()
	v := c.logins.visitor(hr)
	v.section = rt.section
	if c.requests.Acquire(ctx) != nil {
		c.layout.fail(w, v, errBusy)
		return
	}
	defer c.requests.Release()
	s := c.logins.session(hr)
	if s == nil {
		c.logins.refuse(w, hr, v)
		return
	}
	v.hasMirrors = c.local.hasMirrors != nil && c.local.hasMirrors()
	if err := c.notServing(); err != nil { // the console is a client too, so the broker would not serve it
		c.layout.fail(w, v, problem{status: http.StatusServiceUnavailable, title: "This broker serves no clients",
			text: sentence(err.Error()) + " Use the console of another broker until this one is back."})
		return
	}
	client, releaseClient, err := c.logins.connect(ctx, s)
	if errors.Is(err, ErrLogin) { // the user was deleted, or has another password
		c.logins.sessions.end(s)
		c.logins.refuse(w, hr, v)
		return
	}
	if err != nil {
		c.layout.fail(w, v, problem{
			status: http.StatusServiceUnavailable,
			title:  "The cluster does not respond",
			text:   "The console cannot connect to it: " + explain(err) + ".",
		})
		return
	}
	defer releaseClient()
	if rt.readsACLs {
		if c.aclReads.Acquire(ctx) != nil {
			c.layout.fail(w, v, errBusy)
			return
		}
		defer c.aclReads.Release()
	}
	r := &request{
		Request:  hr.WithContext(ctx),
		response: w,
		layout:   c.layout,
		local:    c.local,
		memory:   c.memory,
		visitor:  v,
		session:  s,
		client:   client,
		admin:    kadm.NewClient(client),
		actions:  c.actions,
	}
	principal, _ := protocol.ParsePrincipal(r.principal()) // cannot fail: the text always has a type, as in "User:alice"
	r.rights = &ownRights{
		principal: principal, client: client, ownBroker: r.ownBroker(), acls: c.local.acls, known: map[resource]acl.Operations{},
	}
	if err := rt.handle(r); err != nil {
		v = r.visitorWithProblems()
		c.layout.fail(w, v, asProblem(err))
	}
}
