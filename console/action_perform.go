package console

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	adminexplain "github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/protocol"
)

// change is a change of the cluster that the user has asked for in a form.
type change struct {
	action  string // its name in the log
	details []any  // keys and values for the log; never the contents of a record
	needs   string // describes the ACLs that it needs
	// do makes the change. It may add details. Its request is not cancelled if the browser disconnects.
	do func(r *request) (outcome, error)
}

// outcome is the page after a change.
type outcome struct {
	Title   string
	Text    string
	Links   []linkView
	section section
}

// result is a change that runs or has ended.
type result struct {
	done    chan struct{} // closed when the other fields are set
	outcome outcome
	err     error
}

// perform makes a change, logs it, and sends the browser to its result. If it returns an error, it has written
// no response.
//
// A double click sends a form twice, and cancels the first request. Therefore a change continues even if its request is
// cancelled, and a second request with the same form gets the result of the first.
func (a *actions) perform(r *request, ch *change) error {
	id := resultID(r)
	res, isNew := a.results.add(id, r.session, &result{done: make(chan struct{})})
	if isNew {
		a.run(r, ch, res)
		if res.err != nil {
			a.results.remove(id) // the user may try again
		}
	}
	<-res.done
	if res.err != nil {
		return res.err
	}
	return r.redirect(resultAddress(r))
}

// resultID identifies a change by the address and the fields of its form, so a form that is sent twice has the same id.
func resultID(r *request) string { return digest(r.URL.RequestURI(), r.PostForm.Encode()) }

func resultAddress(r *request) string { return address(resultPath, nil, "id", resultID(r)) }

// earlierResult returns the result of a change that the same form has started, or nil. It waits for a change that runs.
func (a *actions) earlierResult(r *request) *result {
	res, found := a.results.get(resultID(r), r.session)
	if !found {
		return nil
	}
	<-res.done
	return res
}

// run makes a change and fills in res. The change gets a copy of the request, whose context does not end if the browser disconnects.
func (a *actions) run(r *request, ch *change, res *result) {
	defer close(res.done)
	a.busy.RLock()
	defer a.busy.RUnlock()
	ctx, cancel := context.WithTimeout(a.lifetimeCtx, actionLimit)
	defer cancel()
	detached := *r
	detached.Request = r.WithContext(ctx)
	var err error
	res.outcome, err = a.doAndRecover(&detached, ch)
	r.session.dropCaches() // the lists of topics, groups and so on may be outdated now
	res.err = a.logChange(r, ch, err)
}

// doAndRecover calls ch.do. It turns a panic into an error, so that the change is logged and shown like any other that has failed.
func (a *actions) doAndRecover(r *request, ch *change) (_ outcome, err error) {
	defer func() {
		if p := recover(); p != nil {
			a.logger.Error("an action in the console has panicked", "action", ch.action, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = problem{
				status: http.StatusInternalServerError,
				text: "The action has failed because of an error in the broker's program; its log says more. " +
					"The change may have happened all the same, so look before you try again.",
			}
		}
	}()
	// The change gets its own client, whose id tells the brokers the browser's address for their audit logs.
	browser, _, _ := net.SplitHostPort(r.RemoteAddr)
	client, release, err := r.connectWith(kgo.ClientID(protocol.ConsoleActionClientPrefix + browser))
	if err != nil {
		return outcome{}, err
	}
	defer release()
	r.client = client
	r.admin = kadm.NewClient(client)
	return ch.do(r)
}

// logChange logs the end of a change. It returns the error for the user.
func (a *actions) logChange(r *request, ch *change, err error) error {
	details := slices.Concat([]any{"action", ch.action, "user", r.principal(), "client", r.RemoteAddr}, ch.details)
	if err == nil {
		a.log(slog.LevelInfo, "an action in the console has changed the cluster", details...)
		return nil
	}
	p := ch.problemFor(r, err)
	if errors.As(err, new(problem)) { // log the text that the user sees
		err = errors.New(p.text)
	}
	a.log(slog.LevelWarn, "an action in the console has failed", append(details, "err", err)...)
	return p
}

// problemFor turns the error of a change into a problem, which the console shows as a page. After an error such as a timeout, the
// change may have been made all the same, and the text says so.
func (ch *change) problemFor(r *request, err error) problem {
	if p, ok := errors.AsType[problem](err); ok {
		return p
	}
	if errors.Is(err, adminexplain.ErrFurtherRight) { // a right on another topic is missing, which ch.needs does not describe
		return problem{status: http.StatusForbidden, text: "The ACLs do not allow this. " + sentence(explainRefusal(err))}
	}
	if admin.IsDenial(err) {
		return r.denied(ch.needs)
	}
	if refused, ok := errors.AsType[*kerr.Error](err); ok && !refused.Retriable {
		return problem{status: http.StatusConflict, text: "The cluster has refused it: " + explainRefusal(err) + "."}
	}
	return problem{
		status: http.StatusBadGateway,
		text:   "The cluster has not confirmed it: " + explain(err) + ". It may have happened all the same, so look before you try again.",
	}
}

// denied says which ACLs the user lacks.
func (r *request) denied(needs string) problem {
	return problem{
		status: http.StatusForbidden,
		title:  "This is not allowed",
		text:   "The ACLs do not allow this. " + r.principal() + " needs " + needs + ".",
	}
}

func (a *actions) showResult(r *request) error {
	res, found := a.results.get(r.URL.Query().Get("id"), r.session)
	if found {
		<-res.done
	}
	if !found || res.err != nil {
		return problem{
			status: http.StatusNotFound,
			title:  "This result is gone",
			text:   "The console keeps results for a short time. The log of the broker has all actions.",
		}
	}
	r.visitor.section = res.outcome.section
	shown := res.outcome
	shown.Links = offered(r, shown.Links...)
	return r.showForm(actionForm{status: http.StatusOK}, page{title: shown.Title, content: shown.html()})
}
