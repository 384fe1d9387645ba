// Package clients lists the applications that use a cluster. `gracchus clients` and the console show its list.
//
// Package clientstatus defines what an application is. Each broker reports the applications that it knows, also recently
// disconnected ones, and this package merges the reports.
package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// ErrDown is why a broker that is not registered gives no report.
var ErrDown = errors.New("it is down")

// Query says which applications to list.
type Query struct {
	clientstatus.Filter
	// If Brokers is set, all connections between brokers are listed too. Otherwise only those that have used a topic are listed.
	Brokers bool
}

// List has the applications of a cluster.
type List struct {
	Time         time.Time     // when the list was read; idle times are relative to it
	Applications []Application // those with connections first; then by user, client id and address
	Missing      []Missing     // the brokers that gave no report, by id
	// Warnings say why else an application may be missing.
	Warnings []string
	// Truncated says that a report had no room for all matching applications. A warning says so, too.
	Truncated bool
	// BrokerConnections counts the connections between brokers that the list leaves out.
	BrokerConnections int
}

// Complete reports whether the list has all connected applications that match the query.
func (l *List) Complete() bool { return len(l.Missing) == 0 && !l.Truncated }

// Missing is a broker whose applications are not in the list.
type Missing struct {
	Broker int32
	Err    error
}

// Warning returns a sentence about the broker. reason is the caller's text for Err.
func (m Missing) Warning(reason string) string {
	return fmt.Sprintf("the clients of broker %d are missing: %s", m.Broker, reason)
}

// Read asks all brokers at the same time. It gets their ids from metadataFrom. A broker that gives no report causes no error,
// and is listed in [List.Missing].
func Read(ctx context.Context, client *kgo.Client, metadataFrom kmsg.Requestor, q Query) (*List, error) {
	brokers, err := liveBrokers(ctx, metadataFrom, q.Topic)
	if err != nil {
		return nil, err
	}
	if len(q.User) > maxUserBytes {
		q.User = q.User[:maxUserBytes]
	}
	reports := admin.Reports[clientstatus.Report](ctx, client, brokers, report.Query{Kind: report.Clients, Name: q.Encode()})
	return newList(reports, q, time.Now())
}

// maxUserBytes keeps an encoded query within Kafka's limit for strings. Shortening the user's name loses nothing, because
// brokers keep and compare only the first clientstatus.MaxText bytes of a name.
const maxUserBytes = 2 * clientstatus.MaxText

// liveBrokers returns the ids of the registered brokers. topic is the query's topic, or "". liveBrokers fails if that topic does not
// exist or the user may not describe it, because an empty list of applications would then look as if nobody used the topic.
func liveBrokers(ctx context.Context, from kmsg.Requestor, topic string) ([]int32, error) {
	var metadata *kmsg.MetadataResponse
	var err error
	if topic == "" {
		metadata, err = admin.Brokers(ctx, from)
	} else {
		metadata, err = admin.Metadata(ctx, from, topic)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the brokers: %w", err)
	}
	for _, t := range metadata.Topics {
		if t.ErrorCode != 0 && t.ErrorCode != kerr.LeaderNotAvailable.Code { // a topic without a leader does exist
			return nil, explain.Code(t.ErrorCode, nil, "topic %s", topic)
		}
	}
	if len(metadata.Brokers) == 0 {
		return nil, errors.New("the metadata names no broker yet")
	}
	return admin.BrokerIDs(metadata), nil
}

func newList(reports []admin.Reported[clientstatus.Report], q Query, now time.Time) (*List, error) {
	for _, r := range reports {
		if r.Report.Denied {
			return nil, &explain.Error{
				Text: "the list of clients needs the right Describe on the cluster",
				Err:  kerr.ClusterAuthorizationFailed,
			}
		}
	}
	l := &List{Time: now, Missing: missingBrokers(reports)}
	for _, a := range merge(reports) {
		switch {
		case !q.MatchesUser(&a.Application) || !q.MatchesTopic(&a.Application):
		case a.Broker && !a.UsesTopics() && !q.Brokers: // connections between brokers are only counted; see Query.Brokers
			l.BrokerConnections += a.Connections
		default:
			l.Applications = append(l.Applications, *a)
		}
	}
	slices.SortFunc(l.Applications, compareApplications)
	l.addWarnings(reports, q)
	return l, nil
}

// merge adds up what the brokers know of each application.
//
// It also corrects a wrong guess. Brokers set Identity.Broker for a connection whose client id looks like a broker's, and which
// has never asked for metadata. But client libraries ask on only some of their connections. So one client can be reported twice,
// with and without that flag. merge combines the two entries into the one without the flag.
func merge(reports []admin.Reported[clientstatus.Report]) map[clientstatus.Identity]*Application {
	merged := map[clientstatus.Identity]*Application{}
	for _, r := range reports {
		for i := range r.Report.Applications {
			part := &r.Report.Applications[i]
			part.Software, part.Version = admin.ShownSoftware(part.Software, part.Version)
			if merged[part.Identity] == nil {
				merged[part.Identity] = &Application{Application: clientstatus.Application{
					Identity:    part.Identity,
					IdleSeconds: part.IdleSeconds, // add keeps the minimum, so it must not begin at 0
				}}
			}
			merged[part.Identity].add(part, r.Broker)
		}
	}
	for id, a := range merged {
		asClient := id
		asClient.Broker = false
		if id.Broker && merged[asClient] != nil {
			merged[asClient].add(&a.Application, a.Brokers...)
			delete(merged, id)
		}
	}
	return merged
}

// missingBrokers returns the brokers that gave no report, and those that the others know to be down.
func missingBrokers(reports []admin.Reported[clientstatus.Report]) (missing []Missing) {
	errs := map[int32]error{}
	for _, r := range reports {
		for _, id := range r.Report.Down {
			errs[id] = ErrDown
		}
	}
	for _, r := range reports { // a broker's own response overrides what others say about it
		errs[r.Broker] = r.Err
	}
	for _, id := range slices.Sorted(maps.Keys(errs)) {
		if errs[id] != nil {
			missing = append(missing, Missing{id, errs[id]})
		}
	}
	return missing
}

// Period is the time for which brokers remember a disconnected application, as a text.
var Period = fmt.Sprintf("%.0f hours", clientstatus.Keep.Hours())

func (l *List) addWarnings(reports []admin.Reported[clientstatus.Report], q Query) {
	warn := func(format string, args ...any) { l.Warnings = append(l.Warnings, fmt.Sprintf(format, args...)) }
	var young []int32     // the brokers that have run for less than Period
	var forgetful []int32 // the brokers that had to drop disconnected applications early
	shortestUptime := clientstatus.Keep
	for _, r := range reports {
		if r.Err != nil {
			continue
		}
		if r.Report.Omitted > 0 {
			l.Truncated = true
			warn("the report of broker %d has no room for %s; filter by user or topic to see them",
				r.Broker, text.CountAs(r.Report.Omitted, "more application", "more applications"))
		}
		if r.Report.Forgot {
			forgetful = append(forgetful, r.Broker)
		}
		uptime := time.Duration(r.Report.UptimeSeconds) * time.Second
		if uptime < clientstatus.Keep {
			young = append(young, r.Broker)
			shortestUptime = min(shortestUptime, uptime)
		}
	}
	if len(forgetful) > 0 {
		warn("%s had no room to remember all applications that disconnected in the last %s", diagnose.BrokerNames(forgetful), Period)
	}
	if len(young) > 0 {
		warn("%s started less than %s ago, so an application that disconnected more than %s ago may be missing",
			diagnose.BrokerNames(young), Period, text.Duration(shortestUptime, " "))
	}
	if q.Topic != "" && slices.ContainsFunc(l.Applications, func(a Application) bool { return a.MoreTopics }) {
		warn("the brokers do not know all topics of the applications with the mark %q, so these match any topic", markMoreTopics)
	}
}

func compareApplications(a, b Application) int {
	return cmp.Or(
		cmp.Compare(min(b.Connections, 1), min(a.Connections, 1)), // min gives 1 if connected, else 0; connected ones come first
		cmp.Compare(a.User, b.User),
		cmp.Compare(a.ClientID, b.ClientID),
		cmp.Compare(a.Address, b.Address),
		cmp.Compare(a.Listener, b.Listener),
		cmp.Compare(a.Software, b.Software),
		cmp.Compare(a.Version, b.Version),
		cmp.Compare(a.BytesIn, b.BytesIn),
	)
}
