package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

const (
	maxResent     = 10_000           // letters in one action
	maxLetterRows = 50               // in a preview
	resendTime    = 15 * time.Second // for reading letters; then the user can go on
)

// resendForm is the page that sends dead letters back. It is a preview with a button.
type resendForm struct {
	Form         actionForm
	Group, Topic string
	Letters      []deadletters.Letter // the first ones
	ToSend, All  int64
	LeftOut      []string   // what is not sent, and why
	More         bool       // the preview has not reached the end
	Until        string     // JSON: by partition, the offset after the last letter of the preview
	Query        url.Values // has the fields of the filter
	Filtered     bool

	// Letters about which the user has to decide, and the decisions.
	AskOld, AskOther, AskSuperseded bool
	Old, Other, Superseded          string
}

// undecided reports whether a run would stop at a letter.
func (f resendForm) undecided() bool {
	return f.AskOld && f.Old != "skip" || f.AskOther && f.Other != "skip" || f.AskSuperseded && f.Superseded != "skip"
}

// letterOutcomes says what happens to a letter, and why if it is not sent.
var letterOutcomes = []struct {
	outcome    deadletters.Outcome
	title, why string
}{
	{deadletters.Sent, "Send", ""},
	{deadletters.SentBefore, "Sent before", "an interrupted run has sent the record"},
	{deadletters.Duplicate, "Duplicate", "an earlier letter has the same record"},
	{deadletters.NoCopy, "No copy", "there is no copy of the record"},
	{deadletters.NotALetter, "Not a letter", "the headers of a dead letter are missing"},
	{deadletters.OtherTopic, "Other topic", "the queue does not read the partition of the record"},
	{deadletters.Superseded, "Superseded", "the topic is compacted, and the key has a newer value or was deleted"},
	{deadletters.Undecided, "Undecided", "the key may get a newer value when an open transaction ends; sending stops there until then"},
	{deadletters.NoKey, "No key", "the topic is compacted, and refuses a record without a key"},
	{deadletters.Old, "Old", "after so long, an earlier run that has sent the record may be forgotten"},
}

func outcomeTitle(o deadletters.Outcome) string {
	for _, known := range letterOutcomes {
		if known.outcome == o {
			return known.title
		}
	}
	return string(o)
}

func leftOut(counts map[deadletters.Outcome]int64) (notes []string) {
	for _, o := range letterOutcomes {
		if n := counts[o.outcome]; n > 0 && o.why != "" {
			notes = append(notes, "Left out: "+counted(n, "letter")+", because "+o.why+".")
		}
	}
	return notes
}

func resendNeeds(queue string) string {
	return "DESCRIBE and DESCRIBE_CONFIGS on the queue, READ on the dead letter topic, READ and WRITE on the queue's topics, READ on the group " +
		quote(admin.PositionGroup(queue)) + ", and WRITE on the transactional id of that name"
}

// resender returns a preview for the queue and the decisions in the address of a request.
func (r *request) resender(ctx context.Context) (*deadletters.Resender, error) {
	query := r.URL.Query()
	name := query.Get("id")
	filter, err := parseLetterFilter(query)
	if err != nil {
		return nil, err
	}
	_, q, err := r.queue(ctx, name, readLimit)
	switch {
	case err != nil:
		return nil, err
	case q.Err != nil:
		return nil, q.Err
	case q.Settings == nil:
		var cause error
		for _, gap := range q.Gaps {
			if cause == nil || forbidden(gap.Err) {
				cause = gap.Err
			}
		}
		return nil, fmt.Errorf("the settings of the queue are unknown: %w", cause)
	case q.DeadLetterTopic == "":
		return nil, problem{status: http.StatusNotFound, title: "This queue keeps no dead letters", text: "It has no dead letter topic. gracchus group config GROUP --dead-letters gives it one."}
	case q.DeadLetterTopicMissing:
		return nil, problem{status: http.StatusNotFound, title: "There is no such topic", text: "The dead letter topic " + quote(q.DeadLetterTopic) + " does not exist."}
	}
	s := &deadletters.Resender{
		Group: name, Topic: q.DeadLetterTopic, Targets: kadm.TopicsSet{}, ReadCommitted: q.Settings["share.isolation.level"] == "read_committed",
		Admin: r.admin, Timeout: 10 * time.Second, Max: maxResent, Filter: filter, Ordered: q.Settings[groupconfig.Order] == "key",
		Read: r.reader(false), ReadStable: r.reader(true),
	}
	for _, p := range q.Partitions {
		s.Targets.Add(p.Topic, p.Partition)
	}
	s.Decide(ctx, r.admin, q.Coordinator, deadletters.Decisions{Old: query.Get("old"), Superseded: query.Get("superseded"), SkipOtherTopics: query.Get("other") == "skip"})
	return s, nil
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

// runResender runs for a limited time, as one of the requests that read messages. more says that letters may be left.
func (a *actions) runResender(ctx context.Context, s *deadletters.Resender, each func(deadletters.Letter)) (counts map[deadletters.Outcome]int64, more bool, err error) {
	limited, cancel := context.WithTimeout(ctx, resendTime)
	defer cancel()
	release, err := a.messages.reading.acquire(limited)
	if err != nil {
		return nil, false, err
	}
	defer release()
	counts = map[deadletters.Outcome]int64{}
	s.Report = func(l deadletters.Letter) {
		counts[l.Outcome]++
		each(l)
	}
	err = s.Run(limited)
	if errors.Is(err, context.DeadlineExceeded) && limited.Err() != nil && len(counts) > 0 {
		return counts, true, nil
	}
	return counts, counts[deadletters.Sent] == s.Max, err
}

func (a *actions) showResend(r *request) error { return a.resendPage(r, nil) }

func (a *actions) resendPage(r *request, failure error) error {
	query := r.URL.Query()
	f := resendForm{Form: a.newForm(r, failure), Group: query.Get("id"), Old: query.Get("old"), Other: query.Get("other"), Superseded: query.Get("superseded")}
	if err := a.previewResend(r, &f); forbidden(err) {
		return cmp.Or[error](failure, r.denied(resendNeeds(f.Group)))
	} else if err != nil {
		return cmp.Or(failure, err)
	}
	return r.showForm(f.Form, page{title: "Send dead letters back to " + f.Group, content: f.html()})
}

func (a *actions) previewResend(r *request, f *resendForm) error {
	s, err := r.resender(r.Context())
	if err != nil {
		return err
	}
	until := map[int32]int64{}
	counts, more, err := a.runResender(r.Context(), s, func(l deadletters.Letter) {
		until[l.Partition] = l.Offset + 1
		f.All++
		if f.All <= maxLetterRows {
			l.Topic, l.Message = fmt.Sprintf("%.250s", l.Topic), fmt.Sprintf("%.300s", l.Message)
			f.Letters = append(f.Letters, l)
		}
	})
	text, _ := json.Marshal(until) // a map of numbers cannot fail
	f.Form.Address = withFixedTimes(f.Form.Address, s.Filter)
	f.Topic = s.Topic
	f.Query = r.URL.Query()
	f.Filtered = s.Filter.Chooses() || s.Filter.Partition != nil
	f.Until = string(text)
	f.More = more
	f.ToSend = counts[deadletters.Sent]
	f.LeftOut = leftOut(counts)
	f.AskOld = counts[deadletters.Old] > 0
	f.AskOther = counts[deadletters.OtherTopic] > 0
	f.AskSuperseded = counts[deadletters.Superseded] > 0
	if s.Ordered && f.ToSend > 0 {
		f.LeftOut = append(f.LeftOut, "This queue keeps the order of each key, but a letter becomes a new job, and runs after the newer jobs with its key.")
	}
	for _, topic := range s.Unchecked {
		f.LeftOut = append(f.LeftOut, "You may not read the settings of the topic "+quote(topic)+". If it is compacted, a letter can replace a newer value.")
	}
	return err
}

func (a *actions) postResend(r *request) error {
	name := r.URL.Query().Get("id")
	ch := &change{action: "resend-dead-letters", needs: resendNeeds(name), details: []any{"group", name}}
	ch.do = func(r *request) (outcome, error) { return a.resend(r.Context(), r, ch) }
	if err := a.perform(r, ch); err != nil {
		return a.resendPage(r, err)
	}
	return nil
}

// resend sends the letters of a preview, and none that have come since.
func (a *actions) resend(ctx context.Context, r *request, ch *change) (outcome, error) {
	most, err := optionalCount(r.field("most"), "letters", 64)
	if err != nil {
		return outcome{}, err
	}
	s, err := r.resender(ctx)
	if err != nil {
		return outcome{}, unchanged(err)
	}
	if json.Unmarshal([]byte(r.field("until")), &s.Until) != nil || s.Until == nil || r.field("topic") != s.Topic {
		return outcome{}, errForm("Nothing has changed, because the preview was not one of the queue's dead letter topic. Look at this one.")
	}
	if most > 0 {
		s.Max = min(most, maxResent)
	}
	producer, release, err := a.connectWith(ctx, r, s.ProducerOptions()...)
	if err != nil {
		return outcome{}, err
	}
	defer release()
	s.Producer = producer
	var handled int64
	counts, _, err := a.runResender(ctx, s, func(deadletters.Letter) { handled++ })
	sent := counts[deadletters.Sent]
	ch.details = append(ch.details, "topic", s.Topic, "sent", sent, "skipped", handled-sent)
	text := "The console has sent " + counted(sent, "letter") + " back."
	switch {
	case errors.As(err, new(problem)), forbidden(err) && sent == 0:
		return outcome{}, err
	case errors.Is(err, deadletters.ErrTooManyFilters):
		return outcome{}, problem{status: http.StatusConflict, text: text + " Too many different filters are remembered. Repeat an earlier one, or send the remaining letters without one."}
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch):
		return outcome{}, problem{status: http.StatusConflict, text: text + " Then another run has taken over."}
	case err != nil:
		return outcome{}, problem{status: http.StatusBadGateway, text: text + " Then it has stopped: " + err.Error() + ". You can go on, and no letter is sent twice."}
	}
	if all, _ := strconv.ParseInt(r.field("all"), 10, 64); handled < all {
		text += " That is not all of the preview."
	}
	for _, note := range leftOut(counts) {
		text += " " + note
	}
	return outcome{Title: "The letters are sent back", Text: text, section: queuesSection, Links: []view{
		{Title: "Show the queue", Address: address("/queue", nil, "id", s.Group)},
		{Title: "See what is left", Address: r.URL.RequestURI()},
	}}, nil
}
