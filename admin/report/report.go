// Package report describes what a broker reports about itself: its problems, and the history for plots.
// The console and `gracchus doctor` ask all brokers, so their results do not depend on where they run.
//
// A client gets a report with DescribeConfigs, version 4 or later. The request has one BROKER resource with
// one setting, whose name encodes a [Query], such as gracchus.report.topic.0.orders. The value in the response is JSON.
// A report needs the rights that are listed for its [Kind], and not DESCRIBE_CONFIGS on the cluster. Kafka and earlier
// releases do not know these settings.
package report

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// Prefix begins the names of the settings that have the reports.
const Prefix = "gracchus.report."

// ConsoleClientID is the client id of the web console. While a broker has lost ZooKeeper, it refuses this client's requests for the
// settings of topics and groups without waiting. All pages of the console share one connection, so a request that waits would block
// them all. The requests of other clients wait, as with Kafka.
const ConsoleClientID = "gracchus-console"

// ConsoleActionClientPrefix begins the client id with which the console makes a change. The browser's address follows.
const ConsoleActionClientPrefix = ConsoleClientID + "@"

// IsConsole reports whether a client id is one of the console's.
func IsConsole(clientID string) bool {
	return clientID == ConsoleClientID || strings.HasPrefix(clientID, ConsoleActionClientPrefix)
}

// Kind is a kind of report.
type Kind string

// The kinds of reports, each with the type of its value and the rights that it needs. The numbers of a group or a queue are sums
// over its topics, so those reports also need DESCRIBE on all these topics.
const (
	Problems Kind = "problems" // [Findings], as far as the user may describe them
	Waits    Kind = "waits"    // a list of replicastatus.Wait, as far as the user may describe them
	Activity Kind = "activity" // [History] of the broker and its topics, as far as the user may describe them
	Topic    Kind = "topic"    // [History] of a topic; needs DESCRIBE on it
	Group    Kind = "group"    // [History] of a consumer group; needs DESCRIBE on it
	Queue    Kind = "queue"    // [History] of a share group; needs DESCRIBE_CONFIGS on it
	Skips    Kind = "skips"    // [SkipList] of the named group, or of all, as far as the user may describe the groups and topics
	Clients  Kind = "clients"  // a clientstatus.Report; needs DESCRIBE on the cluster
)

// Spans is the number of periods for which a broker keeps a history.
const Spans = 3

// Query names a report.
type Query struct {
	Kind Kind
	Span int    // the period of a history; 0: 20 minutes, 1: 2 hours, 2: 24 hours
	Name string // of the topic, the group or the queue; for Clients, an encoded clientstatus.Filter
}

// ConfigName returns the name of the setting that has the report.
func (q Query) ConfigName() string {
	return Prefix + string(q.Kind) + "." + strconv.Itoa(q.Span) + "." + q.Name
}

// Parse returns the query for the name of a setting. ok is false if that is no report.
func Parse(configName string) (q Query, ok bool) {
	rest, ours := strings.CutPrefix(configName, Prefix)
	parts := strings.SplitN(rest, ".", 3)
	if !ours || len(parts) != 3 {
		return Query{}, false
	}
	span, err := strconv.Atoi(parts[1])
	q = Query{Kind: Kind(parts[0]), Span: span, Name: parts[2]}
	switch q.Kind {
	case Problems, Waits, Activity, Topic, Group, Queue, Skips, Clients:
		return q, err == nil && span >= 0 && span < Spans
	}
	return Query{}, false
}

// Findings has the problems that one broker knows of.
type Findings struct {
	// Hidden says that the fields from Own to Logins are left out, because the user has no DESCRIBE right on the cluster.
	Hidden  bool               `json:"hidden,omitempty"`
	Own     []diagnose.Problem `json:"own,omitempty"`     // problems of the broker's disks, certificates, open files and ZooKeeper
	Restore []diagnose.Problem `json:"restore,omitempty"` // what a restore from a backup has left open, in the whole cluster
	Dirs    int                `json:"dirs,omitempty"`    // the number of the broker's log directories
	// Scrubbed says when each log directory was last checked for damage. Earlier releases find no damage, and do not send it.
	Scrubbed []replicastatus.Directory `json:"scrubbed,omitempty"`
	// Store describes the broker's remote store. It is nil if tiered storage is off.
	Store *diagnose.RemoteStore `json:"store,omitempty"`
	// Failover has the broker's broken links to other brokers, and the brokers that the cluster has evicted. Earlier releases
	// neither send nor read this field.
	Failover diagnose.Failover `json:"failover,omitzero"`
	// Logins has the other brokers at which this broker cannot authenticate. Earlier releases neither send nor read this field.
	Logins diagnose.FailedLogins `json:"failedLogins,omitempty"`

	Growing []diagnose.Group `json:"growing,omitempty"` // the groups that the broker coordinates and whose lag grows
	// Unwatched says that the broker coordinates groups but keeps no history of their lag, so Growing says nothing.
	Unwatched bool `json:"unwatched,omitempty"`
	// HiddenGroups says that Growing can be incomplete: the user has the right to describe some group, but not all of that group's topics.
	HiddenGroups bool `json:"hiddenGroups,omitempty"`
}

// SkipList has the deleted records that the consumers of a broker's groups have skipped recently.
type SkipList struct {
	Skips   []diagnose.Skip `json:"skips,omitempty"`
	Omitted int             `json:"omitted,omitempty"` // the skips beyond the limit of a report
}

// History has the values for plots.
type History struct {
	Off    bool `json:"off,omitempty"`    // the broker keeps no history, because it has no HTTP port
	Hidden bool `json:"hidden,omitempty"` // the user has no right to see Series

	Series  *Series   `json:"series,omitempty"`  // nil if the broker does not know the group or the queue
	Busiest []Traffic `json:"busiest,omitempty"` // only for Activity
}

// Series has values over time, the oldest first. Times are Unix times in ms, by the broker's clock.
type Series struct {
	NowMS   int64       `json:"nowMs"`
	TimesMS []int64     `json:"timesMs"`
	Values  [][]float32 `json:"values"` // Values[q][i] is the plotted quantity q at TimesMS[i]; negative if unknown
}

// Traffic is the present traffic of a topic in bytes per second.
type Traffic struct {
	Topic string  `json:"topic"`
	In    float64 `json:"in"`
	Out   float64 `json:"out"`
}

// BusiestFirst sorts topics by their traffic, and then by name.
func BusiestFirst(a, b Traffic) int {
	return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Topic, b.Topic))
}
