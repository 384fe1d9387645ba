package console

import (
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func pauseLink(queue string, isPaused bool) linkView {
	if isPaused {
		return link("Resume", resumePath, "id", queue)
	}
	return link("Pause", pausePath, "id", queue)
}

func pauseQueue(r *request) (*dialog, error) {
	const aboutHeldRecords = "Its workers can still acknowledge those that they hold." // follows a sentence about records
	queue := quote(r.URL.Query().Get("id"))
	return pauseDialog(r, "Pause", true, &plan{
		Text: "The queue delivers no records until somebody resumes it. " + aboutHeldRecords + " Producers and retention go on.",
		done: outcome{Title: "The queue is paused", Text: "The queue " + queue + " delivers no records. " + aboutHeldRecords},
	})
}

func resumeQueue(r *request) (*dialog, error) {
	return pauseDialog(r, "Resume", false, &plan{
		Text: "The queue delivers records to its workers again.",
		done: outcome{Title: "The queue is resumed", Text: "The queue " + quote(r.URL.Query().Get("id")) + " delivers records again."},
	})
}

// pauseDialog returns the dialog that sets the group setting gracchus.paused to the value of paused. The caller fills in the
// texts of p, and pauseDialog adds the button and the function do.
func pauseDialog(r *request, verb string, paused bool, p *plan) (*dialog, error) {
	name := r.URL.Query().Get("id")
	if _, err := r.queueGroup(r.Context(), name); err != nil { // fails unless the group exists and is a queue
		return nil, err
	}
	p.Button = verb + " the queue"
	p.do = func(r *request) error {
		settings, err := admin.OpenGroupSettings(r.Context(), r.client, name)
		if err != nil {
			return err
		}
		setting := admin.Property{Name: groupconfig.Paused, Value: strconv.FormatBool(paused)}
		err = settings.AlterAndAwait(r.Context(), []admin.Property{setting}, nil)
		// A pause can make records expire, and so turn them into dead letters. Brokers let only a user who may read the records
		// cause that.
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return r.denied("READ on the queue's topics, because records that expire during a pause are copied to dead letters")
		}
		return queueFailure(err)
	}
	return &dialog{
		Title:             verb + " " + name,
		SkipPreviewButton: p.Button,
		Back:              link("Show the queue", "/queue", "id", name),
		subject:           []any{"group", name},
		plan:              func() (*plan, error) { return p, nil },
	}, nil
}
