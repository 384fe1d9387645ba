// Package checkup runs the checks of a running cluster, for `gracchus doctor` and the console. table.go lists them.
//
// It collects the facts with the rights of the client's user. Package diagnose decides what is wrong.
//
// An examination is one run of all checks, and keeps what they find for later checks. Each check returns an outcome: add records
// problems, say records a sentence about what is fine, and skip records an unknown fact (package admin) with its error. skip does
// nothing for a nil error.
package checkup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Cluster says what to check, and how long to wait.
type Cluster struct {
	Client   *kgo.Client
	Metadata *kmsg.MetadataResponse // of all topics; Run does not change it
	// Source is the broker from which Metadata came.
	Source kmsg.Requestor
	// Server is the address of Source if Source is a bootstrap server, and "" otherwise.
	Server string
	// Visit tests whether a broker responds at its advertised address. It must return at the latest when ctx ends. If Visit is
	// nil, the test is a request that Client sends to the broker.
	Visit func(ctx context.Context, b diagnose.Broker) Visit
	// VisitLimit is how long a broker may take for its first response, and Patience for each later step.
	VisitLimit, Patience time.Duration
}

// Result is what the checks have found.
type Result struct {
	Good         []string               // a sentence for each thing that was found to be in order
	UnknownFacts []diagnose.UnknownFact // what could not be checked, and why
	// Evictions describes the recent evictions that have ended. Brokers evict a broker that they cannot reach, so that its partitions
	// get new leaders.
	Evictions []string
	Groups    int // the number of groups that the user may see

	problems []diagnose.Problem
	reports  admin.Findings // what the brokers themselves report to be wrong
}

// Run runs all checks. A check that fails, or that the end of ctx interrupts, adds an unknown fact to the result.
func Run(ctx context.Context, c Cluster) *Result {
	// The checks share their facts through e. listing is the lock of its list of groups.
	e := &examination{Cluster: c, listing: budget.NewSlots(1)}
	if e.Visit == nil {
		e.Visit = e.ping
	}
	r := &Result{}
	// The stages run one after the other. AskAll runs the checks of one stage concurrently.
	for _, stage := range table {
		outcomes, _ := admin.AskAll(stage, func(one check) (outcome, error) { return one.runOn(ctx, e), nil })
		for _, o := range outcomes {
			r.Good = append(r.Good, o.good...)
			r.UnknownFacts = append(r.UnknownFacts, o.unknownFacts...)
			r.problems = append(r.problems, o.problems...)
		}
	}
	r.reports = e.reports
	r.Groups = len(e.listed)
	r.Evictions = e.reports.Failover.History(time.Now())
	return r
}

// Problems returns the problems of the cluster, the worst first. It includes the further problems that the caller passes in.
// If one problem is caused by another, its advice is replaced by a reference to that cause.
func (r *Result) Problems(others ...diagnose.Problem) []diagnose.Problem {
	all := slices.Concat(r.problems, others)
	diagnose.BlameZooKeeper(all)
	diagnose.BlameUnreadyStreams(all)
	diagnose.PointToSetAside(all)
	r.reports.Logins.CorrectAdvice(all)
	r.reports.Failover.CorrectAdvice(all)
	diagnose.Sort(all)
	return all
}

// Unreported takes problems that the caller has found on a broker, and returns those that the broker has not reported itself.
// Thus no problem is shown twice.
func (r *Result) Unreported(broker int32, problems []diagnose.Problem) []diagnose.Problem {
	return withoutKinds(problems, r.reports.Own[broker])
}

// withoutKinds returns the problems, except those that have the same check and level as one in known.
func withoutKinds(problems, known []diagnose.Problem) []diagnose.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p diagnose.Problem) bool {
		return slices.ContainsFunc(known, func(k diagnose.Problem) bool { return k.Check == p.Check && k.Level == p.Level })
	})
}

type outcome struct {
	good         []string
	unknownFacts []diagnose.UnknownFact
	problems     []diagnose.Problem
}

func (o *outcome) add(problems []diagnose.Problem) { o.problems = append(o.problems, problems...) }

func (o *outcome) say(format string, args ...any) {
	o.good = append(o.good, fmt.Sprintf(format, args...))
}

func (o *outcome) skip(what string, err error) {
	if err != nil {
		o.unknownFacts = append(o.unknownFacts, diagnose.UnknownFact{What: what, Err: err})
	}
}
