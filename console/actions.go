package console

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/security/audit"
)

const (
	actionLimit = 30 * time.Second // the timeout of a change
	maxResults  = 200              // the most results that are kept
	maxPreviews = 64               // the most previews that are kept; each may list all partitions of a group
)

// actions shows the forms of actions, and makes their changes. It is safe for concurrent use.
type actions struct {
	enabled     bool
	kinds       map[string]dialogKind // by path
	connect     connectFunc
	messages    *messages // the console's reader of records; its limits also apply to the actions that read dead letters
	logger      *slog.Logger
	audit       *audit.Log      // may be nil
	guard       *guard          // refuses requests that other web sites have caused
	results     recent[*result] // the results of the latest changes; only the login session that has made a change gets its result
	plans       recent[*plan]   // the previews that wait for a confirmation
	busy        sync.RWMutex    // each change holds a read lock until it is logged; close takes the write lock to wait for them
	lifetimeCtx context.Context // ends when the console is closed
	stop        context.CancelFunc
}

func newActions(cfg Config, ms *messages) *actions {
	a := &actions{enabled: cfg.Actions, connect: cfg.Connect, messages: ms, logger: cfg.Logger, guard: newGuard(cfg.ActionHosts)}
	a.results.limit = maxResults
	a.plans.limit = maxPreviews
	a.kinds = map[string]dialogKind{}
	for _, kind := range dialogKinds {
		a.kinds[kind.path()] = kind
	}
	a.audit = cfg.Audit
	a.lifetimeCtx, a.stop = context.WithCancel(context.Background())
	return a
}

// close cancels the running changes, and waits until they are logged.
func (a *actions) close() {
	a.stop()
	a.busy.Lock()
	defer a.busy.Unlock()
}

// log writes a line about an action to the broker's log, and to the audit file.
func (a *actions) log(level slog.Level, message string, attrs ...any) {
	a.logger.Log(context.Background(), level, message, attrs...)
	a.audit.CopyToFile(level, message, attrs...)
}

const (
	writePath  = "/actions/write"
	createPath = "/actions/create-topic"
	resetPath  = "/actions/reset-offsets"
	resendPath = "/actions/resend"
	pausePath  = "/actions/pause"
	resumePath = "/actions/resume"
	resultPath = "/actions/result"
)

// allowed refuses a request unless actions are on.
func (a *actions) allowed(next handler) handler {
	return func(r *request) error {
		if !a.enabled {
			return problem{
				status: http.StatusForbidden,
				title:  "Actions are off",
				text:   "This console changes nothing. To allow actions, start the broker with metrics.listener.console.actions=true.",
			}
		}
		if err := a.guard.checkHost(r.Request, r.session); err != nil {
			return err
		}
		return next(r)
	}
}

// principal returns the name under which the ACLs know the user.
func (r *request) principal() string { return "User:" + cmp.Or(r.session.user, "ANONYMOUS") }

// connectWith returns a new client with the user's login and these options. release closes it. It is also closed when the
// request's context ends, which interrupts a waiting produce.
func (r *request) connectWith(options ...kgo.Opt) (client *kgo.Client, release func(), err error) {
	client, err = r.actions.connect(r.Context(), r.session.user, r.session.password, options...)
	if err != nil {
		return nil, nil, problem{
			status: http.StatusServiceUnavailable,
			text:   "Nothing has changed, because the console cannot connect to the cluster: " + explain(err) + ".",
		}
	}
	stop := context.AfterFunc(r.Context(), client.Close)
	return client, func() {
		if stop() { // false if the end of the context has closed the client already
			client.Close()
		}
	}, nil
}
