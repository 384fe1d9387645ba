package group

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ResendReport is the output of "group resend-dead-letters --json". A letter's Outcome says that it was sent back, or why not.
type ResendReport struct {
	Group    string                        `json:"group"`
	Topic    string                        `json:"deadLetterTopic"`
	Executed bool                          `json:"executed"`
	Counts   map[deadletters.Outcome]int64 `json:"counts"`
	Letters  []deadletters.Letter          `json:"letters"` // the first listedLetters of each outcome
	filtered bool                          // flags restrict the run to some letters
}

const listedLetters = 100

// maxListedCauseBytes limits a listed letter's Message, which says why the queue gave up on the record.
const maxListedCauseBytes = 1000

func (r *ResendReport) add(l deadletters.Letter) {
	r.Counts[l.Outcome]++
	if r.Counts[l.Outcome] <= listedLetters {
		l.Message = l.Message[:min(len(l.Message), maxListedCauseBytes)]
		r.Letters = append(r.Letters, l)
	}
}

// decidingFlags names the flag that decides about the letters with an outcome.
var decidingFlags = map[deadletters.Outcome]string{
	deadletters.OtherTopic: "; see --skip-other-topics",
	deadletters.Superseded: "; see --superseded-letters",
	deadletters.Old:        "; see --old-letters",
}

// print prints the letters as a table, and the counts as sentences. complete means that the run has not ended early.
func (r *ResendReport) print(out, notes io.Writer, complete bool) error {
	table := output.NewTable(out, "LETTER", "RECORD", "DELIVERIES", "RESULT", "CAUSE")
	for _, l := range r.Letters {
		record := fmt.Sprintf("%s:%d:%d", l.Topic, l.SourcePartition, l.SourceOffset)
		result := string(l.Outcome)
		if l.Outcome == deadletters.NotALetter {
			record = ""
		}
		if l.Outcome == deadletters.Sent && !r.Executed {
			result = "to-send"
		}
		table.Add(fmt.Sprintf("%s:%d:%d", r.Topic, l.Partition, l.Offset), record, l.Deliveries, result, l.Message)
	}
	if err := table.Print(); err != nil {
		return err
	}
	for _, o := range deadletters.Omissions(r.Counts) { // one sentence for each reason why letters were not sent
		fmt.Fprintf(notes, "%s%s.\n", o, decidingFlags[o.Outcome])
	}
	sent := text.Count(r.Counts[deadletters.Sent], "letter")
	switch {
	case len(r.Counts) == 0 && complete && r.filtered:
		fmt.Fprintf(notes, "No new dead letter of %s in topic %s matches the filter.\n", output.Printable(r.Group), r.Topic)
	case len(r.Counts) == 0 && complete:
		fmt.Fprintf(notes, "Topic %s has no new dead letters of %s.\n", r.Topic, output.Printable(r.Group))
	case r.Executed:
		fmt.Fprintf(notes, "Sent %s back.\n", sent)
	case complete:
		fmt.Fprintf(notes, "Nothing has changed. Add --execute to send %s back.\n", sent)
	}
	return nil
}

// explainResend says why a run has ended early, and what to do.
func explainResend(r *deadletters.Resender, err error) error {
	stopped, isStopped := errors.AsType[*deadletters.StoppedError](err)
	switch {
	case err == nil:
		return nil
	case isStopped && stopped.Outcome == deadletters.Old:
		return fmt.Errorf("partition %d of %s has letters that are older than the retention of offsets, so an earlier run may have sent "+
			"them; add --old-letters send or --old-letters skip", stopped.Partition, r.Topic)
	case isStopped && stopped.Outcome == deadletters.Superseded:
		return fmt.Errorf("stopped at offset %d of partition %d of %s, because the key has a newer value in the compacted topic %s, "+
			"or was deleted; add --superseded-letters skip, or --superseded-letters send to replace that value",
			stopped.Offset, stopped.Partition, r.Topic, stopped.Topic)
	case isStopped && (stopped.Outcome == deadletters.TooLarge || stopped.Outcome == deadletters.Undecided):
		// Undecided means that an open transaction hides whether the key has a newer value. For both outcomes, the text of stopped
		// ends with what the user should do first.
		return fmt.Errorf("topic %s: %w, and run the command again", r.Topic, stopped)
	case isStopped: // the outcome is OtherTopic
		return fmt.Errorf("stopped at offset %d of partition %d of %s, because queue %s does not read partition %d of topic %s; "+
			"--skip-other-topics skips such letters",
			stopped.Offset, stopped.Partition, r.Topic, r.Group, stopped.SourcePartition, stopped.Topic)
	case errors.Is(err, deadletters.ErrTooManyFilters):
		return fmt.Errorf("%w; repeat an earlier filter, or send the remaining letters without one", err)
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; run the command again to go on")
	case errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch):
		return errors.New("another run of this command has taken over, or the transaction took too long; run it again to see what is left")
	case errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		// The group that remembers the progress, gracchus.resend.GROUP, has the same name as the transactional id.
		return explain.For(err, "", "group %s", admin.PositionGroup(r.Group))
	}
	return fmt.Errorf("%w; run the command again to go on", err)
}
