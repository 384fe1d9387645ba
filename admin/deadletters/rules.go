package deadletters

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file checks the options of a run, and explains its result.

// Check returns an error if no letter can match the filter, or if the filter conflicts with the user's choices in d.
//
// A run stores its progress as a committed offset, which expires. A letter that is older than the brokers' retention of offsets is
// "old": a run whose offset has expired may have sent it. d.Old says whether to send or skip old letters. Skipping commits an offset
// after all old letters, including those that a filter leaves out.
func (f *Filter) Check(d Decisions) error {
	switch {
	case f.FromOffset != nil && f.ToOffset != nil && *f.ToOffset < *f.FromOffset:
		return fmt.Errorf("the last offset %d is below the first offset %d, so no letter matches", *f.ToOffset, *f.FromOffset)
	case !f.Before.IsZero() && !f.Since.Before(f.Before):
		return errors.New("the end of the time range is not later than its beginning, so no letter matches")
	case f.SelectsWithinPartition() && d.Old == "skip":
		return errors.New("skipping old letters would also pass those that the filter leaves out; send the old letters, or use no filter")
	}
	return nil
}

// HasConditions reports whether the filter has any condition.
func (f *Filter) HasConditions() bool { return f.SelectsWithinPartition() || f.Partition != nil }

// UseSettings sets ReadCommitted and Ordered. setting returns the value of one of the queue's settings.
func (r *Resender) UseSettings(setting func(name string) string) {
	r.ReadCommitted = setting(groupconfig.IsolationLevel) == "read_committed"
	r.Ordered = setting(groupconfig.Order) == "key"
}

// Warnings lists the effects of a run that might surprise the user. counts has the number of the run's letters by outcome.
func (r *Resender) Warnings(counts map[Outcome]int64) (warnings []string) {
	if r.Ordered && counts[Sent] > 0 {
		warnings = append(warnings, "this queue keeps the order of each key, but a letter becomes a new job, "+
			"and runs after the newer jobs with its key")
	}
	for _, topic := range r.Unchecked {
		warnings = append(warnings, "you may not read the settings of topic "+topic+"; if it is compacted, a letter can replace a newer value")
	}
	return warnings
}

// Omission counts the letters with one outcome that a run does not send.
type Omission struct {
	Outcome Outcome
	Letters int64
	why     string
}

func (o Omission) String() string {
	return fmt.Sprintf("Left out as %s: %s; %s", o.Outcome, text.Count(o.Letters, "letter"), o.why)
}

// omissions has the reason for each outcome of a letter that is not sent, in the order of the output.
var omissions = []Omission{
	{Outcome: SentBefore, why: "an interrupted run has sent them"},
	{Outcome: Duplicate, why: "an earlier letter has the same record"},
	{
		Outcome: NoContent,
		why:     "they have no copy of the record, because the broker could not read it or " + groupconfig.CopyRecord + " was false",
	},
	{Outcome: NotALetter, why: "they lack the headers of a dead letter"},
	{Outcome: OtherTopic, why: "the queue does not read their topic"},
	{Outcome: Superseded, why: "their keys have newer values in a compacted topic, or were deleted"},
	{
		Outcome: Undecided,
		why:     "their keys may get newer values in a compacted topic when an open transaction ends; sending stops there until then",
	},
	{
		Outcome: NoKey,
		why:     "they have no key, which a compacted topic needs; sending goes on behind them, and they stay in the dead letter topic",
	},
	{Outcome: Old, why: "they are older than the retention of offsets, so an earlier run may have sent them"},
}

// Omissions says which letters were not sent, and why. counts has the letters by outcome.
func Omissions(counts map[Outcome]int64) (found []Omission) {
	for _, o := range omissions {
		o.Letters = counts[o.Outcome]
		if o.Letters > 0 {
			found = append(found, o)
		}
	}
	return found
}
