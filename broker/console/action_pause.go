package console

import (
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// pauseForm is the page that pauses or resumes a queue.
type pauseForm struct {
	Form  actionForm
	Group string
	Pause bool // or resume
}

// pauseLink leads to the action that a queue can take next.
func pauseLink(queue string, isPaused bool) view {
	if isPaused {
		return view{Title: "Resume", Address: address(resumePath, nil, "id", queue)}
	}
	return view{Title: "Pause", Address: address(pausePath, nil, "id", queue)}
}

// pauseFormOf returns an error unless the address of a request names a queue.
func pauseFormOf(r *request) (pauseForm, error) {
	f := pauseForm{Group: r.URL.Query().Get("id"), Pause: r.URL.Path == pausePath}
	_, err := r.queueGroup(r.Context(), f.Group)
	return f, err
}

func (a *actions) showPause(r *request) error {
	f, err := pauseFormOf(r)
	if err != nil {
		return err
	}
	return a.pausePage(r, f, nil)
}

func (a *actions) pausePage(r *request, f pauseForm, failure error) error {
	f.Form = a.newForm(r, failure)
	return r.showForm(f.Form, page{title: pauseLink(f.Group, !f.Pause).Title + " " + f.Group, content: f.html()})
}

func (a *actions) postPause(r *request) error {
	f, err := pauseFormOf(r)
	if err != nil {
		return err
	}
	if err := a.perform(r, f.change(r)); err != nil {
		return a.pausePage(r, f, err)
	}
	return nil
}

func (f pauseForm) change(r *request) *change {
	ch := &change{action: "resume-queue", needs: "ALTER_CONFIGS on the queue", details: []any{"group", f.Group}}
	done := outcome{Title: "The queue is resumed", Text: "The queue " + quote(f.Group) + " delivers records again."}
	if f.Pause {
		ch.action = "pause-queue"
		done = outcome{Title: "The queue is paused", Text: "The queue " + quote(f.Group) + " delivers no records. Its workers can still acknowledge those that they hold."}
	}
	done.section, done.Links = queuesSection, []view{{Title: "Show the queue", Address: address("/queue", nil, "id", f.Group)}}
	ch.do = func(r *request) (outcome, error) {
		ctx := r.Context()
		err := alterQueue(ctx, r.client, f.Group, []admin.Property{{Name: groupconfig.Paused, Value: strconv.FormatBool(f.Pause)}}, nil)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			err = r.denied("READ on the queue's topics, because records that expire during a pause are copied to dead letters")
		}
		return done, err
	}
	return ch
}
