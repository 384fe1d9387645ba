package console

import (
	"cmp"
	"net/http"
	"net/url"
)

// Each step of an action builds the dialog anew from the cluster's present state. Between the preview and the confirmation, the
// console keeps the plan under a random id.

// dialogHandler leads through the steps of a dialog. Its methods get and post respond through showFirstStep or showPlan, or
// with a redirect to the result. If they return an error, the caller shows an error page.
type dialogHandler struct {
	actions *actions
	kind    dialogKind
}

// serveDialogs registers a GET and a POST handler for each action. Only the actions, the login and the logout accept a POST.
func (c *Console) serveDialogs() {
	a := c.actions
	for _, kind := range dialogKinds {
		h := dialogHandler{actions: a, kind: kind}
		c.mux.Handle("GET "+kind.path(), c.page(route{section: kind.section, limit: actionLimit, handle: a.allowed(h.get)}))
		c.mux.Handle("POST "+kind.path(), c.page(route{section: kind.section, limit: actionLimit, handle: a.allowed(h.post)}))
	}
	c.mux.Handle("GET "+resultPath, c.page(route{handle: a.allowed(a.showResult)}))
}

func (h dialogHandler) get(r *request) error {
	if err := h.checkRight(r); err != nil {
		return err
	}
	return h.showFirstStep(r, nil, nil)
}

// post handles a form: either the fields of the first step, or the confirmation of a plan.
func (h dialogHandler) post(r *request) error {
	if err := h.actions.guard.readForm(r.response, r.Request, r.session); err != nil {
		h.actions.logger.Warn("the console has refused a form", "path", r.URL.Path, "user", r.principal(), "client", r.RemoteAddr, "err", err)
		return err
	}
	// A double click sends a form twice, and the second request finds the result of the first.
	// Look for an earlier result before checking the rights, because the change itself may have taken the user's right away.
	if res := h.actions.earlierResult(r); res != nil {
		return h.repeatResponse(r, res)
	}
	if err := h.checkRight(r); err != nil {
		return err
	}
	if id := r.field("plan"); id != "" {
		return h.confirm(r, id)
	}
	return h.submitFields(r)
}

// repeatResponse gives the second click of a double click the result of the first. It does not retry a change that has failed,
// because the change may have happened despite the error.
func (h dialogHandler) repeatResponse(r *request, first *result) error {
	if first.err == nil {
		return r.redirect(resultAddress(r))
	}
	if r.field("plan") != "" { // a confirmation does not have the fields of the first step
		return h.showFirstStep(r, nil, first.err)
	}
	return h.showFirstStep(r, r.PostForm, first.err)
}

var (
	errChanged = problem{
		status: http.StatusConflict,
		text:   "Nothing was done, because somebody else has changed this meanwhile. Check the present state, and try again.",
	}
	errExpired = problem{
		status: http.StatusConflict,
		text:   "Nothing was done, because the preview has expired or was used already. Try again.",
	}
)

// submitFields handles the fields of the first step.
func (h dialogHandler) submitFields(r *request) error {
	d, err := h.kind.open(r)
	if err != nil {
		return h.asRefusal(r, err)
	}
	// d.state has the facts that the user relies on, such as the id of a topic. They must be the same as when the form was shown.
	if d.state != "" && r.field("state") != digest(d.state) {
		return h.render(r, dialogPage{dialog: d}, errChanged)
	}
	d.fill(r.PostForm)
	if d.skipsPreview() {
		return h.actAtOnce(r, d)
	}
	return h.planAndShow(r, d, nil)
}

// confirm makes the change of the kept plan with this id. It wraps the plan in a [change] for actions.perform, which calls its function
// do, logs the result, and redirects the browser.
func (h dialogHandler) confirm(r *request, id string) error {
	p := h.keptPlan(r, id) // nil if the plan has expired or was used
	typedWrongName := p != nil && r.field("confirmation") != p.NameToType
	if typedWrongName {
		return h.askForNameAgain(r, p, id)
	}
	var input url.Values // ch.do sets it to the user's entries, to fill the form again after a failure
	ch := h.newChange(nil)
	// The checks are a part of the change, so that their failure is logged, and so that the second click of a double click skips them.
	ch.do = func(r *request) (outcome, error) {
		if err := h.claimPlan(p, id); err != nil {
			return outcome{}, err
		}
		ch.details = p.details
		input = p.input
		if err := h.checkUnchanged(r, p); err != nil {
			return outcome{}, err
		}
		return p.execute(r, ch)
	}
	if err := h.actions.perform(r, ch); err != nil {
		return h.showFirstStep(r, input, err)
	}
	return nil
}

// keptPlan returns the session's plan with this id, or nil.
func (h dialogHandler) keptPlan(r *request, id string) *plan {
	p, found := h.actions.plans.get(id, r.session)
	if !found || p.address != r.URL.RequestURI() { // the rights were checked for this URL, so the plan must belong to it
		return nil
	}
	return p
}

// claimPlan removes a kept plan, so that it is used only once. It fails if p is nil, or if another request has claimed it first.
func (h dialogHandler) claimPlan(p *plan, id string) error {
	if p == nil {
		return errExpired
	}
	if claimed := h.actions.plans.remove(id); !claimed {
		return errExpired
	}
	return nil
}

// askForNameAgain repeats the preview of a dangerous change, which the user must confirm by typing a name.
func (h dialogHandler) askForNameAgain(r *request, p *plan, id string) error {
	d, err := h.kind.open(r)
	if err != nil {
		return h.asRefusal(r, err)
	}
	return h.render(r, dialogPage{dialog: d, Plan: p, PlanID: id}, errForm("Nothing has changed, because the name does not match."))
}

// checkUnchanged returns an error if the facts that the user relies on, such as the id of a topic, have changed since the preview.
func (h dialogHandler) checkUnchanged(r *request, p *plan) error {
	d, err := h.kind.open(r)
	if err != nil {
		return h.asRefusal(r, err)
	}
	if digest(d.state) != p.stateDigest {
		return errChanged
	}
	return nil
}

// actAtOnce makes the change without a preview, unless the user has something to consider.
func (h dialogHandler) actAtOnce(r *request, d *dialog) error {
	p, err := h.makePlan(r, d)
	// The first click of a double click may have made the change meanwhile, so that the plan of the second one fails.
	if res := h.actions.earlierResult(r); res != nil {
		return h.repeatResponse(r, res)
	}
	if err != nil {
		return h.render(r, dialogPage{dialog: d}, err)
	}
	if len(p.Warnings) > 0 || p.NameToType != "" {
		return h.showPlan(r, d, p, nil)
	}
	ch := h.newChange(p.details)
	ch.do = func(r *request) (outcome, error) { return p.execute(r, ch) }
	if err := h.actions.perform(r, ch); err != nil {
		return h.render(r, dialogPage{dialog: d}, err)
	}
	return nil
}

// checkRight returns an error if the visitor lacks the right for the action, and logs the refusal.
func (h dialogHandler) checkRight(r *request) error {
	err := h.kind.check(r, r.URL.Query())
	if err == nil {
		return nil
	}
	if isFromOtherSite(r.Request) {
		return err // refused, but not logged
	}
	refused := h.newChange(h.kind.need.subject(r.URL.Query()))
	errForUser := h.actions.logChange(r, refused, err)
	return errForUser
}

// isFromOtherSite reports whether another site has made the browser send a request. The log must not blame the user for that.
func isFromOtherSite(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "cross-site" || site == "same-site" // "same-site" is another subdomain or port; the console itself is "same-origin"
}

// newChange returns a change with the facts for its log line.
func (h dialogHandler) newChange(details []any) *change {
	return &change{action: cmp.Or(h.kind.logName, h.kind.name), needs: h.kind.need.String(), details: details}
}

type dialogPage struct {
	*dialog
	Form    actionForm
	State   string // the digest of dialog.state, which the form sends back
	Plan    *plan  // nil before the preview
	PlanID  string
	Cluster string
}

// render responds with the form, or with the preview if shown.Plan is set. The page reports failure, which may be nil.
func (h dialogHandler) render(r *request, shown dialogPage, failure error) error {
	shown.Form = h.actions.newForm(r, failure)
	shown.State = digest(shown.dialog.state)
	shown.Cluster = r.layout.cluster.nameFor(r.visitor)
	return r.showForm(shown.Form, page{title: shown.Title, content: shown.html()})
}
