package console

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
)

// showFirstStep responds with the form, or with the preview if the dialog has no fields. input and failure are the entries and the
// error of the user's previous attempt, and may be nil.
func (h dialogHandler) showFirstStep(r *request, input url.Values, failure error) error {
	d, err := h.kind.open(r)
	if err != nil {
		if failure != nil {
			err = failure // the user needs to know why the earlier attempt has failed
		}
		refusal := h.asRefusal(r, err)
		refusal.title = cmp.Or(refusal.title, "This is not possible")
		return refusal
	}
	if len(d.Fields) == 0 {
		return h.planAndShow(r, d, failure)
	}
	if input != nil {
		d.fill(input)
	}
	return h.render(r, dialogPage{dialog: d}, failure)
}

// planAndShow makes the plan, and responds with it. failure is the error of an earlier attempt, or nil. If planning fails too, only
// failure is shown.
func (h dialogHandler) planAndShow(r *request, d *dialog, failure error) error {
	p, err := h.makePlan(r, d)
	if err != nil {
		if failure == nil {
			failure = err
		}
		return h.render(r, dialogPage{dialog: d}, failure)
	}
	return h.showPlan(r, d, p, failure)
}

// makePlan returns the plan of a dialog, or a problem.
func (h dialogHandler) makePlan(r *request, d *dialog) (*plan, error) {
	p, err := d.plan()
	if admin.IsDenial(err) && r.Method == http.MethodPost { // log a submitted form that lacks a right, but not a mere visit
		err = h.actions.logChange(r, h.newChange(d.subject), err) // returns the error in words for the user
	}
	if err != nil {
		return nil, h.asRefusal(r, err)
	}
	p.address = r.URL.RequestURI()
	p.stateDigest = digest(d.state)
	p.back = d.Back
	p.section = r.visitor.section
	p.details = slices.Concat(d.subject, p.details)
	if d.skipsPreview() { // the user did not expect a preview, so a failure leads back to the filled form
		p.input = d.input()
	}
	return p, nil
}

// showPlan responds with the preview, and keeps the plan for its confirmation.
func (h dialogHandler) showPlan(r *request, d *dialog, p *plan, failure error) error {
	if !p.canBeConfirmed() { // so the plan need not be kept
		return h.render(r, dialogPage{dialog: d, Plan: p}, failure)
	}
	id := rand.Text()
	h.actions.plans.add(id, r.session, p)
	return h.render(r, dialogPage{dialog: d, Plan: p, PlanID: id}, failure)
}

// asRefusal turns an error into a problem, which has a text for the user. Call it only if nothing has been changed yet.
func (h dialogHandler) asRefusal(r *request, err error) problem {
	if refusal, ok := errors.AsType[problem](err); ok {
		return refusal
	}
	if admin.IsDenial(err) {
		return r.denied(h.kind.need.String())
	}
	return problem{status: http.StatusConflict, title: "This is not possible", text: "Nothing has changed. " + sentence(explainRefusal(err))}
}
