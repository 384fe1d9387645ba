package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/admin/records"
)

// A [deadletters.Resender] sends dead letters back to their original topics. Without a producer, a run only reports what it would do.
// With one, it commits its position, so that a later run continues after the letters that were handled.

// resender returns a Resender without a producer, for the queue and the decisions in the request's URL.
func (r *request) resender(filter deadletters.Filter) (*deadletters.Resender, error) {
	ctx := r.Context()
	query := r.URL.Query()
	name := query.Get("id")
	_, q, err := r.queue(ctx, name, stepTimeout)
	switch {
	case err != nil:
		return nil, err
	case q.Err != nil:
		return nil, q.Err
	case q.Settings == nil:
		// The settings could not be read. q.UnknownFacts has an error for each unread part of the queue's description. Report a
		// missing permission, or else the first error.
		var cause error
		for _, fact := range q.UnknownFacts {
			if cause == nil || admin.IsDenial(fact.Err) {
				cause = fact.Err
			}
		}
		return nil, fmt.Errorf("the settings of the queue are unknown: %w", cause)
	case q.DeadLetterTopic == "":
		return nil, problem{
			status: http.StatusNotFound,
			title:  "This queue keeps no dead letters",
			text:   "It has no dead letter topic. gracchus group config GROUP --dead-letters gives it one.",
		}
	case q.DeadLetterTopicMissing:
		return nil, problem{
			status: http.StatusNotFound,
			title:  "There is no such topic",
			text:   "The dead letter topic " + quote(q.DeadLetterTopic) + " does not exist.",
		}
	}
	resender := &deadletters.Resender{
		Group: name, Topic: q.DeadLetterTopic, Targets: kadm.TopicsSet{},
		Admin: r.admin, Timeout: 10 * time.Second, Max: maxResent, Filter: filter,
		Read:       r.reader(false), // read_uncommitted
		ReadStable: r.reader(true),  // read_committed
	}
	resender.UseSettings(func(name string) string { return q.Settings[name] })
	for _, p := range q.Partitions { // letters go only to partitions that the queue reads
		resender.Targets.Add(p.Topic, p.Partition)
	}
	resender.Decide(ctx, r.admin, q.Coordinator, letterDecisions(query)) // applies the user's answers, such as whether to skip old letters
	return resender, nil
}

// reader returns a function that reads partitions with read_committed or read_uncommitted.
func (r *request) reader(committed bool) deadletters.ReadFunc {
	return func(ctx context.Context, name string, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
		topic, err := records.Open(ctx, r.client, name)
		if err != nil {
			return err
		}
		return topic.Read(ctx, partition, next, end, committed, deliver)
	}
}

// runResender runs a Resender for at most resendTime. The console limits how many requests read messages at a time, so it first
// waits for a slot. more is true if letters may be left, because the time was up or resender.Max was reached.
func (r *request) runResender(
	resender *deadletters.Resender, onLetter func(deadletters.Letter),
) (counts map[deadletters.Outcome]int64, more bool, err error) {
	limited, cancel := context.WithTimeout(r.Context(), resendTime)
	defer cancel()
	if r.actions.messages.reading.Acquire(limited) != nil {
		return nil, false, errBusy
	}
	defer r.actions.messages.reading.Release()
	counts = map[deadletters.Outcome]int64{}
	resender.Report = func(l deadletters.Letter) {
		counts[l.Outcome]++
		onLetter(l)
	}
	err = resender.Run(limited)
	timeIsUp := errors.Is(err, context.DeadlineExceeded) && limited.Err() != nil
	if timeIsUp && len(counts) > 0 { // the run has handled some letters, so it is a partial result and no failure
		return counts, true, nil
	}
	return counts, counts[deadletters.Sent] == resender.Max, err
}

// send sends the letters of a preview, and none that have come since. It sets p.done, the result page, and adds the counts to
// p.details, for the broker's log.
func (preview *letterPreview) send(r *request, p *plan) error {
	const bitSize = 64                                                    // the number must fit an int64
	maxLetters, err := optionalCount(r.field("most"), "letters", bitSize) // at least 1, or -1 if the field is empty
	if err != nil {
		return err
	}
	resender, err := r.resender(preview.filter)
	if err != nil {
		return unchanged(err)
	}
	resender.Until = preview.until
	if maxLetters > 0 {
		resender.Max = min(maxLetters, maxResent)
	}
	producer, release, err := r.connectWith(resender.ProducerOptions()...)
	if err != nil {
		return err
	}
	defer release()
	resender.Producer = producer
	var handled int64
	counts, _, err := r.runResender(resender, func(deadletters.Letter) { handled++ })
	sent := counts[deadletters.Sent]
	p.details = append(p.details, "sent", sent, "skipped", handled-sent)
	text := "The console has sent " + counted(sent, "letter") + " back."
	if err != nil {
		return resendProblem(err, sent, text)
	}
	if handled < preview.letterCount {
		text += " That is not all of the preview."
	}
	for _, note := range leftOut(counts) {
		text += " " + note
	}
	p.done = outcome{Title: "The letters are sent back", Text: text, Links: []linkView{
		link("Show the queue", "/queue", "id", resender.Group),
		{Title: "See what is left", Address: r.URL.RequestURI()},
	}}
	return nil
}

// resendProblem explains why a run has stopped. text is the sentence that says how many letters it has sent.
func resendProblem(err error, sent int64, text string) error {
	switch {
	case errors.As(err, new(problem)): // an error of the type problem is already written for the user
		return err
	case admin.IsDenial(err) && sent == 0: // nothing has changed, so the console's usual page for a missing permission fits
		return err
	case errors.Is(err, deadletters.ErrTooManyFilters):
		return problem{
			status: http.StatusConflict,
			text:   text + " Too many different filters are remembered. Repeat an earlier one, or send the remaining letters without one.",
		}
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch): // all runs of a queue share one transactional id
		return problem{status: http.StatusConflict, text: text + " Then another run has taken over."}
	}
	return problem{
		status: http.StatusBadGateway,
		text:   text + " Then it has stopped: " + err.Error() + ". You can go on, and no letter is sent twice.",
	}
}
