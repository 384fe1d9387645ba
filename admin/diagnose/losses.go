package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Brokers keep a report of each loss of committed records, until an operator acknowledges it. One power failure causes reports for many
// partitions. An "event" is a run of reports that follow each other closely.
const (
	// eventPause is the time without a report that ends an event. It is longer than an election's wait for absent replicas.
	eventPause = 10 * time.Minute
	// maxEvents is how many events get problems of their own. All earlier ones count as one.
	maxEvents = 3
)

// reportCause is what the reports of one problem have in common.
type reportCause struct {
	kind    replicastatus.LossKind
	cause   replicastatus.Cause
	certain bool
}

// Losses returns the problems for reports about lost records, the latest event first. id is what the operator passes to --acknowledge
// for all of these reports.
func Losses(losses []replicastatus.Loss, id string) (problems []Problem) {
	for _, event := range lossEvents(losses) {
		var found causes[reportCause]
		sums := map[reportCause]*lossSum{}
		slices.SortFunc(event, replicastatus.CompareLosses)
		for _, l := range event {
			c := reportCause{kind: l.Kind, cause: l.Cause, certain: l.Certain()}
			found.add(c, func() string { return lossName(l) })
			if sums[c] == nil {
				sums[c] = &lossSum{first: l.Time, subjects: map[string]bool{}}
			}
			sums[c].add(l)
		}
		problems = append(problems, found.problems(func(c reportCause, _ int) Problem { return c.describe(sums[c], id) })...)
	}
	return problems
}

// lossEvents splits reports into events, the latest first.
func lossEvents(losses []replicastatus.Loss) (events [][]replicastatus.Loss) {
	rest := slices.Clone(losses)
	slices.SortFunc(rest, func(a, b replicastatus.Loss) int { return a.Time.Compare(b.Time) })
	for len(rest) > 0 {
		first := len(rest) - 1
		for first > 0 && (len(events) == maxEvents || rest[first].Time.Sub(rest[first-1].Time) < eventPause) {
			first--
		}
		events = append(events, rest[first:])
		rest = rest[:first]
	}
	return events
}

// lossSum sums up the reports of one problem.
type lossSum struct {
	first, last time.Time
	subjects    map[string]bool // the partitions or transactions
	losses      int
}

func (s *lossSum) add(l replicastatus.Loss) {
	all, _ := l.Count()
	s.losses += all
	began := l.Time
	// A report can include earlier ones that were merged into it.
	if l.Merged.Count > 0 {
		began = l.Merged.Since
	}
	if began.Before(s.first) {
		s.first = began
	}
	if l.Time.After(s.last) {
		s.last = l.Time
	}
	if l.Kind == replicastatus.LostTransactionPart {
		s.subjects[fmt.Sprint(l.TransactionalID, "/", l.ProducerID)] = true
	} else {
		s.subjects[fmt.Sprint(l.Topic, "/", l.Partition)] = true
	}
}

// when returns a text such as ", found on 2027-01-05 at 04:03 UTC".
func (s *lossSum) when() string {
	const layout = "2006-01-02 at 15:04 UTC"
	switch {
	case s.first.IsZero():
		return ""
	case s.last.Sub(s.first) < eventPause:
		return ", found on " + s.first.UTC().Format(layout)
	}
	return ", found between " + s.first.UTC().Format(layout) + " and " + s.last.UTC().Format(layout)
}

var lossCauseTexts = map[replicastatus.Cause]string{
	replicastatus.PowerFailure:    " in a power failure",
	replicastatus.UncleanElection: " in an unclean election",
	replicastatus.MissingLog:      " with a log that was missing",
	replicastatus.ShortLog:        " with a log that had lost its end",
	replicastatus.DamagedLog:      " to damage that an operator has skipped",
}

func (c reportCause) describe(sum *lossSum, id string) Problem {
	n := len(sum.subjects)
	verb := "may have lost"
	if c.certain {
		verb = text.Plural(n, "has lost", "have lost")
	}
	p := Problem{Level: Warning, Check: CheckLostRecords}
	remedy := "produce again what you need"
	var what string
	switch c.kind {
	case replicastatus.LostRecords:
		what = fmt.Sprintf("%s %s committed records", text.Count(n, "partition"), verb)
	case replicastatus.LostTransactionPart:
		p.Check = CheckIncompleteTransaction
		what = fmt.Sprintf("%s %s a part", text.Count(n, "transaction"), verb)
		remedy = "compare the records of these producers in all their topics"
	case replicastatus.LostForwardedRecords:
		what = fmt.Sprintf("Relay topics %s copies for %s", strings.Replace(verb, "has", "have", 1), text.Count(n, "partition"))
	default:
		what = fmt.Sprintf("The brokers report %s", text.CountAs(sum.losses, "other "+certaintyOf(c.certain)+" loss",
			"other "+certaintyOf(c.certain)+" losses"))
	}
	p.What = what + lossCauseTexts[c.cause] + sum.when() + "."
	p.Do = fmt.Sprintf("See all reports with `gracchus cluster losses`, %s, and then run `gracchus cluster losses --acknowledge %s`.",
		remedy, id)
	return p
}

func certaintyOf(certain bool) string { return replicastatus.Loss{Proven: certain}.Certainty() }

// lossName returns a text such as "orders-0 (offsets 60 to 99)".
func lossName(l replicastatus.Loss) string {
	var facts []string
	if offsets := l.Offsets(); offsets != "" {
		facts = append(facts, "offsets "+offsets)
	}
	if remarks := l.Remarks(); remarks != "" {
		facts = append(facts, remarks)
	}
	switch {
	case l.Topic == "":
		return strings.Join(facts, "; ")
	case len(facts) == 0:
		return fmt.Sprintf("%s-%d", l.Topic, l.Partition)
	}
	return fmt.Sprintf("%s-%d (%s)", l.Topic, l.Partition, strings.Join(facts, "; "))
}

// IsLoss reports whether the problem lasts until an operator acknowledges it.
func (p Problem) IsLoss() bool {
	return p.Check == CheckLostRecords || p.Check == CheckIncompleteTransaction
}

// PointToSetAside adds a hint to the problems about lost records, if a replica has set records aside: saved them in a file before a
// truncation. A replica that returns after an election may have saved the lost records that way.
func PointToSetAside(problems []Problem) {
	if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Check == CheckSetAsideRecords }) {
		return
	}
	for i := range problems {
		if problems[i].Check == CheckLostRecords {
			problems[i].Do += " First look at the warning about records that are set aside: those with the same partition and offsets " +
				"are lost ones that you can save."
		}
	}
}
