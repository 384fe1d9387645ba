package console

import (
	"cmp"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the action that sends dead letters back to their original topics, for another try.
//
// For the preview, a [deadletters.Resender] runs without a producer. It reads the letters and reports an outcome for each, but sends
// nothing. When the user confirms, a second run sends them (action_resend_run.go).

const (
	maxResent     = 10_000           // the most letters that one action sends
	maxLetterRows = 50               // the most letters that a preview lists
	resendTime    = 15 * time.Second // limits one run; the user can continue with another
)

// resendNeed describes the permissions for this action. Letters are sent in a transaction, which needs Write on its transactional
// id, gracchus.resend.QUEUE. A consumer group, also named gracchus.resend.QUEUE, stores how far the letters were sent.
//
// The string lists the further rights for the user to read. It continues the text "WRITE on the transactional id ..., and".
var resendNeed = needs(acl.Write, theResendID).and(
	"READ on the group of that name, READ on the dead letter topic, READ and WRITE on the queue's topics, and DESCRIBE_CONFIGS on the queue")

// resendLetters returns the action's dialog. It has no form, so the user sees the preview at once.
func resendLetters(r *request) (*dialog, error) {
	filter, err := parseLetterFilter(r.URL.Query())
	if err != nil {
		return nil, err
	}
	resender, err := r.resender(filter)
	if err != nil {
		return nil, err
	}
	return &dialog{
		Title: "Send dead letters back to " + resender.Group,
		Back:  link("Show the queue", "/queue", "id", resender.Group),
		// The action stops if the queue gets another dead letter topic after the preview.
		state:   resender.Topic,
		subject: []any{"group", resender.Group, "topic", resender.Topic},
		plan:    func() (*plan, error) { return planResend(r, resender) },
	}, nil
}

// outcomeTitles has the text with which the preview shows each outcome of a letter.
var outcomeTitles = map[deadletters.Outcome]string{
	deadletters.Sent: "Send", deadletters.SentBefore: "Sent before", deadletters.Duplicate: "Duplicate", deadletters.NoContent: "No copy",
	deadletters.NotALetter: "Not a letter", deadletters.OtherTopic: "Other topic", deadletters.Superseded: "Superseded",
	deadletters.Undecided: "Undecided", deadletters.NoKey: "No key", deadletters.Old: "Old",
}

// letterPreview is what a run without a producer has found.
type letterPreview struct {
	filter      deadletters.Filter // kept for the real run, so that "the last hour" still means the hour before the preview
	until       map[int32]int64    // for each partition, the offset after the last letter
	letterCount int64
	sheet       sheet // the table of the first letters
}

// add adds a letter of the dead letter topic to the preview. It shortens the texts that come from the letter's headers.
func (preview *letterPreview) add(topic string, l deadletters.Letter) {
	preview.until[l.Partition] = l.Offset + 1
	preview.letterCount++
	if preview.letterCount > maxLetterRows {
		preview.sheet.More++
		return
	}
	original, deliveries := "", ""
	if l.Outcome != deadletters.NotALetter {
		original = fmt.Sprintf("%.250s:%d:%d", l.Topic, l.SourcePartition, l.SourceOffset)
		deliveries = fmt.Sprint(l.Deliveries)
	}
	place := fmt.Sprintf("%d:%d", l.Partition, l.Offset)
	action := cmp.Or(outcomeTitles[l.Outcome], string(l.Outcome))
	preview.sheet.Rows = append(preview.sheet.Rows, sheetRow{
		Cells: []string{place, original, deliveries, fmt.Sprintf("%.300s", l.Message), action},
		Links: []linkView{{Title: "Show", Address: messageAddress(topic, l.Partition, l.Offset)}},
	})
}

// planResend returns the preview. It has a button to confirm only if there are letters, and no question about them is open.
func planResend(r *request, resender *deadletters.Resender) (*plan, error) {
	preview := &letterPreview{
		filter: resender.Filter,
		until:  map[int32]int64{},
		sheet:  newSheet("Letter", "Original", "Deliveries", "Cause", "Plan"),
	}
	counts, more, err := r.runResender(resender, func(l deadletters.Letter) { preview.add(resender.Topic, l) })
	if err != nil {
		return nil, err
	}
	hasFilter := resender.Filter.HasConditions()
	if preview.letterCount == 0 && !hasFilter {
		return &plan{Text: "The topic " + resender.Topic + " has no letters of this queue that were not sent back."}, nil
	}
	filterForm := letterFilter(resender.Topic, r.URL.Query())
	p := &plan{Filter: filterForm}
	if preview.letterCount == 0 {
		p.Text = "No letter that was not sent back matches the filter."
		return p, nil
	}
	toSend := counts[deadletters.Sent] // without a producer, Sent means that the letter would be sent
	p.Text = counted(toSend, "letter") + " of the topic " + resender.Topic + " can be sent back."
	if more {
		p.Text += " More may follow after these."
	}
	p.Sheet = preview.sheet
	p.Warnings = append(leftOut(counts), asWarnings(resender.Warnings(counts))...)
	p.Question, p.Answers = askAboutLetters(r, counts)
	if p.Question != "" {
		return p, nil
	}
	p.Text += " The letters become new records of their topic, and every group of that topic gets them."
	if preview.letterCount > toSend {
		p.Text += " Those that are left out are not offered again."
	}
	p.Button = "Send them back"
	p.Danger = true
	if toSend == 0 {
		p.Button = "Skip them"
	}
	if toSend > 1 {
		p.Fields = []field{{Name: "most", Label: "Only the first", Type: "number", Example: "All"}}
	}
	p.do = func(r *request) error { return preview.send(r, p) }
	return p, nil
}

// letterQuestions lists the outcomes at which a run stops until the user has decided. The answer becomes a parameter of the URL.
var letterQuestions = []struct {
	outcome         deadletters.Outcome
	parameter, text string
	maySend         bool // the user may choose to send these letters, and not only to skip them
}{
	{
		outcome: deadletters.Old, parameter: "old", maySend: true,
		text: "Some letters are older than the retention of offsets, so they may have been sent back before. Decide about them first.",
	},
	{
		outcome: deadletters.Superseded, parameter: "superseded", maySend: true,
		text: "Some letters would replace a newer value in a compacted topic, or bring a deleted key back. Decide about them first.",
	},
	{
		outcome: deadletters.OtherTopic, parameter: "other",
		text: "Some letters name a partition that the queue does not read. The console never sends those.",
	},
}

// askAboutLetters returns the first open question with links for its answers, or "" if there is none.
func askAboutLetters(r *request, counts map[deadletters.Outcome]int64) (question string, answers []linkView) {
	for _, q := range letterQuestions {
		if counts[q.outcome] == 0 || r.URL.Query().Get(q.parameter) == "skip" {
			continue
		}
		answers = []linkView{{Title: "Skip them", Address: withParameter(r.URL.RequestURI(), q.parameter, "skip")}}
		if q.maySend {
			answers = append(answers, linkView{Title: "Send them too", Address: withParameter(r.URL.RequestURI(), q.parameter, "send")})
		}
		return q.text, answers
	}
	return "", nil
}

// leftOut returns a sentence for each reason why letters are not sent.
func leftOut(counts map[deadletters.Outcome]int64) (notes []string) {
	for _, o := range deadletters.Omissions(counts) {
		notes = append(notes, o.String()+".")
	}
	return notes
}
