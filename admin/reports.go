package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file collects the reports in which Gracchus brokers describe their own health, for "gracchus doctor". Kafka's protocol has
// no request for that. So a report travels in DescribeConfigs, as the value of a broker setting with a special name.

// Why a broker's report, or a part of it, is missing.
var (
	ErrNoReports   = errors.New("brokers of Kafka do not report this")
	ErrNoHistory   = errors.New("a broker keeps a history only while its HTTP port (metrics.listener) is open")
	ErrOtherBroker = errors.New("another broker responds at the address")
	ErrHiddenTopic = errors.New("this needs the DESCRIBE right on all topics of the group")
	errHidden      = errors.New("this user has no DESCRIBE right on the cluster")
)

// Reported is the report of one broker.
type Reported[T any] struct {
	Broker int32
	Report T
	Err    error
}

// Reports asks brokers for a report, all at once. The result is sorted by broker.
func Reports[T any](ctx context.Context, client *kgo.Client, brokers []int32, q report.Query) []Reported[T] {
	all, _ := AskAll(slices.Sorted(slices.Values(brokers)), func(id int32) (Reported[T], error) {
		name := strconv.Itoa(int(id))
		got := report.Ask[T](ctx, client.Broker(int(id)).Request, kmsg.ConfigResourceTypeBroker, q.ConfigName(), name)[name]
		return Reported[T]{Broker: id, Report: got.Report, Err: explainReportError(got.Err)}, nil
	})
	return all
}

// explainReportError replaces the error of a request for a broker's report by its cause, if that is known.
func explainReportError(err error) error {
	switch {
	case errors.Is(err, kerr.InvalidRequest): // a broker refuses to describe any broker id but its own
		return ErrOtherBroker
	case errors.Is(err, report.ErrMissing), errors.Is(err, kerr.ClusterAuthorizationFailed):
		// Both errors come only from a broker without reports. It treats the report's name as an ordinary setting, so it
		// returns no value, or demands the right to read settings.
		return ErrNoReports
	}
	return err
}

// Findings has what the brokers of a cluster know to be wrong.
type Findings struct {
	// Own has the problems of each broker that has checked itself: of its disks, certificates, open files and
	// ZooKeeper. A broker without problems has an empty entry.
	Own map[int32][]diagnose.Problem
	// Scrubbed has the log directories of each broker that looks for damage.
	Scrubbed map[int32][]replicastatus.Directory

	Restore      []diagnose.Problem     // topics that wait for the operator after a restore from a backup
	Failover     diagnose.Failover      // broken links between brokers, and brokers that were evicted as unreachable
	Logins       diagnose.FailedLogins  // brokers that cannot authenticate to each other
	Lag          []diagnose.Problem     // groups whose lag grows
	Throttles    []diagnose.Problem     // replication throttles that finished reassignments have left
	LagKnown     bool                   // every broker has checked the lag of all groups that the user may describe
	Disks        []diagnose.Disk        // the disks of the brokers that are not in Own
	Dirs         int                    // the number of log directories that were checked
	Strangers    []int32                // the brokers at whose address a different broker responds
	UnknownFacts []diagnose.UnknownFact // what was not checked
}

// The texts of unknown facts. The brokers' names are appended, as in "the lag of the groups on broker 2".
const (
	// ReportSubjects lists everything that a report covers. It is for a broker that does not respond.
	ReportSubjects = "the disks, ZooKeeper, certificates, open files and growing lag on"
	// unknownWithoutReports is for a broker that responds, but has no reports. Kafka's own requests still show full and failed disks.
	unknownWithoutReports = "ZooKeeper, slow or damaged disks, certificates, open files and growing lag on"
	// unknownWithoutClusterRight is for a user who may not describe the cluster. The report then has only the lag.
	unknownWithoutClusterRight = "ZooKeeper, slow or damaged disks, certificates and open files of"
)

// BrokerFindings asks brokers what is wrong. For a broker that gives no report, such as one of Kafka, it finds out what it can
// with Kafka's own requests.
func BrokerFindings(ctx context.Context, client *kgo.Client, brokers []int32) Findings {
	f := Findings{Own: map[int32][]diagnose.Problem{}, Scrubbed: map[int32][]replicastatus.Directory{}, LagKnown: len(brokers) > 0}
	var unknownFacts brokerUnknowns
	var growing []diagnose.Group
	var withoutOwnFindings []int32 // the brokers that respond, but get no entry in f.Own
	for _, r := range Reports[diagnose.Findings](ctx, client, brokers, report.Query{Kind: report.Problems}) {
		switch {
		case errors.Is(r.Err, ErrOtherBroker):
			f.Strangers = append(f.Strangers, r.Broker)
		case errors.Is(r.Err, ErrNoReports):
			unknownFacts.add(unknownWithoutReports, r.Broker, r.Err)
			withoutOwnFindings = append(withoutOwnFindings, r.Broker)
		case r.Err != nil:
			unknownFacts.add(ReportSubjects, r.Broker, r.Err)
		case r.Report.Hidden:
			unknownFacts.add(unknownWithoutClusterRight, r.Broker, errHidden)
			withoutOwnFindings = append(withoutOwnFindings, r.Broker)
		default:
			f.Dirs += r.Report.Dirs
			f.Own[r.Broker] = r.Report.Own
			if len(r.Report.Scrubbed) > 0 {
				f.Scrubbed[r.Broker] = r.Report.Scrubbed
			} else {
				unknownFacts.add("damaged files on", r.Broker, ErrNoReports)
			}
			f.Failover.Add(r.Report.Failover)
			f.Logins = append(f.Logins, r.Report.Logins...)
			if f.Restore == nil { // each broker's list covers the whole cluster, so one list is enough
				f.Restore = r.Report.Restore
			}
		}
		if r.Report.Unwatched { // the broker keeps no history of lag, so it cannot tell whether lag grows
			unknownFacts.add("the lag of the groups on", r.Broker, ErrNoHistory)
		}
		if r.Report.HiddenGroups {
			unknownFacts.add("the lag of some groups on", r.Broker, ErrHiddenTopic)
		}
		if r.Err != nil || r.Report.Unwatched || r.Report.HiddenGroups {
			f.LagKnown = false
		}
		growing = append(growing, r.Report.Growing...)
	}
	f.Lag = lagProblems(growing)
	f.readDisks(ctx, client, withoutOwnFindings, &unknownFacts)
	f.Dirs += len(f.Disks)
	f.UnknownFacts = unknownFacts.list()
	if len(f.Own) == 0 { // no broker has sent a full report, so f.Restore is still unknown
		f.readRestore(ctx, client, withoutOwnFindings)
	}
	f.readThrottles(ctx, client, slices.Concat(withoutOwnFindings, slices.Collect(maps.Keys(f.Own))))
	return f
}

// Problems returns all problems of the findings.
func (f *Findings) Problems() []diagnose.Problem {
	problems := slices.Concat(f.Restore, f.Logins.Problems(), f.Failover.Problems())
	for _, id := range slices.Sorted(maps.Keys(f.Own)) {
		problems = append(problems, f.Own[id]...)
	}
	return slices.Concat(problems, diagnose.Disks(f.Disks), f.Lag, f.Throttles)
}

// lagProblems returns the problems of groups whose lag grows, with the largest current lag first. The Lags of a group are its
// history, so the last one is the current lag.
func lagProblems(groups []diagnose.Group) []diagnose.Problem {
	groups = slices.DeleteFunc(groups, func(g diagnose.Group) bool { return len(g.Lags) == 0 })
	slices.SortFunc(groups, func(a, b diagnose.Group) int {
		return cmp.Or(cmp.Compare(b.Lags[len(b.Lags)-1], a.Lags[len(a.Lags)-1]), cmp.Compare(a.Name, b.Name))
	})
	seen := map[string]bool{} // a group is on two brokers while its coordinator changes
	var distinct []diagnose.Group
	for _, g := range groups {
		if !seen[g.Name] {
			seen[g.Name] = true
			distinct = append(distinct, g)
		}
	}
	return diagnose.Groups(distinct)
}

// readDisks reads the log directories of brokers that have not checked their own, with Kafka's DescribeLogDirs.
func (f *Findings) readDisks(ctx context.Context, client *kgo.Client, brokers []int32, unknownFacts *brokerUnknowns) {
	dirs, errs := AskAll(brokers, func(id int32) ([]kmsg.DescribeLogDirsResponseDir, error) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no topic, only the directories
		resp, err := req.RequestWith(ctx, client.Broker(int(id)))
		if err != nil {
			return nil, err
		}
		return resp.Dirs, kerr.ErrorForCode(resp.ErrorCode)
	})
	for i, id := range brokers {
		if errs[i] != nil {
			unknownFacts.add("log directories of", id, errs[i])
			continue
		}
		for _, d := range dirs[i] {
			f.Disks = append(f.Disks, diagnose.Disk{
				Broker: id,
				Path:   d.Dir,
				Total:  d.TotalBytes,
				Free:   d.UsableBytes,
				Err:    kerr.ErrorForCode(d.ErrorCode),
			})
		}
	}
}

// readThrottles looks for throttles that finished reassignments have left. It is skipped if a broker has lost ZooKeeper,
// because that broker would not respond.
func (f *Findings) readThrottles(ctx context.Context, client *kgo.Client, brokers []int32) {
	if slices.ContainsFunc(f.Problems(), diagnose.Problem.IsLostZooKeeper) {
		return
	}
	throttles, err := idleThrottles(ctx, client, brokers)
	f.Throttles = diagnose.LeftThrottles(throttles)
	if err != nil {
		f.UnknownFacts = append(f.UnknownFacts, diagnose.UnknownFact{What: "throttles that moves have left", Err: err})
	}
}

// readRestore asks which topics wait for the operator after a restore. The first Gracchus broker that answers knows them all.
func (f *Findings) readRestore(ctx context.Context, client *kgo.Client, brokers []int32) {
	var failure error
	for _, id := range brokers {
		problems, known, err := RestoreProblems(ctx, client.Broker(int(id)), id)
		if known {
			f.Restore = problems
			return
		}
		if failure == nil {
			failure = err
		}
	}
	if failure != nil {
		f.UnknownFacts = append(f.UnknownFacts, diagnose.UnknownFact{What: "topics that wait for a decision after a restore", Err: failure})
	}
}

// brokerUnknowns collects what is unknown. Brokers with the same cause share an entry.
type brokerUnknowns []brokerUnknown

type brokerUnknown struct {
	diagnose.UnknownFact
	brokers []int32
}

func (all *brokerUnknowns) add(what string, broker int32, err error) {
	i := slices.IndexFunc(*all, func(u brokerUnknown) bool { return u.What == what && u.Err.Error() == err.Error() })
	if i < 0 {
		i = len(*all)
		*all = append(*all, brokerUnknown{UnknownFact: diagnose.UnknownFact{What: what, Err: err}})
	}
	(*all)[i].brokers = append((*all)[i].brokers, broker)
}

func (all *brokerUnknowns) list() (unknownFacts []diagnose.UnknownFact) {
	for _, u := range *all {
		what := fmt.Sprintf("%s %s", u.What, diagnose.BrokerNames(u.brokers))
		unknownFacts = append(unknownFacts, diagnose.UnknownFact{What: what, Err: u.Err})
	}
	return unknownFacts
}
